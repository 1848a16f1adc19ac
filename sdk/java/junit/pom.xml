<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>io.metaq</groupId>
    <artifactId>metaq-parent</artifactId>
    <version>1.0.0</version>
  </parent>
  <artifactId>metaq-junit</artifactId>
  <name>MetaQ JUnit extension</name>
  <description>A JUnit 5 extension that starts a MetaQ server</description>
  <properties>
    <module.name>io.metaq.junit</module.name>
  </properties>
  <dependencies>
    <dependency>
      <groupId>org.junit.jupiter</groupId>
      <artifactId>junit-jupiter-api</artifactId>
      <version>${junit.version}</version>
      <scope>provided</scope>
    </dependency>
  </dependencies>
</project>
