<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>io.metaq</groupId>
    <artifactId>metaq-parent</artifactId>
    <version>1.0.0</version>
  </parent>
  <artifactId>metaq-grpc</artifactId>
  <name>MetaQ for the gRPC client</name>
  <description>Adapters for RocketMQ's gRPC client</description>
  <properties>
    <module.name>io.metaq.grpc</module.name>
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
      <artifactId>rocketmq-client-java</artifactId>
      <version>5.0.7</version>
      <scope>provided</scope>
      <exclusions>
        <exclusion><groupId>*</groupId><artifactId>*</artifactId></exclusion>
      </exclusions>
    </dependency>
  </dependencies>
</project>
