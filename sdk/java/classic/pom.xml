<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>io.metaq</groupId>
    <artifactId>metaq-parent</artifactId>
    <version>1.0.0</version>
  </parent>
  <artifactId>metaq-classic</artifactId>
  <name>MetaQ for the classic client</name>
  <description>Adapters for RocketMQ's classic client</description>
  <properties>
    <module.name>io.metaq.classic</module.name>
  </properties>
  <dependencies>
    <dependency>
      <groupId>io.metaq</groupId>
      <artifactId>metaq-core</artifactId>
      <version>${project.version}</version>
    </dependency>
    <!-- The oldest supported version. The application brings its own. -->
    <dependency>
      <groupId>org.apache.rocketmq</groupId>
      <artifactId>rocketmq-client</artifactId>
      <version>4.9.8</version>
      <scope>provided</scope>
    </dependency>
  </dependencies>
</project>
