<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>io.metaq</groupId>
    <artifactId>metaq-parent</artifactId>
    <version>1.0.0</version>
  </parent>
  <artifactId>metaq-bom</artifactId>
  <packaging>pom</packaging>
  <name>MetaQ BOM</name>
  <description>The versions of MetaQ's libraries, and of nothing else</description>
  <dependencyManagement>
    <dependencies>
      <dependency>
        <groupId>io.metaq</groupId>
        <artifactId>metaq-core</artifactId>
        <version>${project.version}</version>
      </dependency>
      <dependency>
        <groupId>io.metaq</groupId>
        <artifactId>metaq-classic</artifactId>
        <version>${project.version}</version>
      </dependency>
      <dependency>
        <groupId>io.metaq</groupId>
        <artifactId>metaq-grpc</artifactId>
        <version>${project.version}</version>
      </dependency>
      <dependency>
        <groupId>io.metaq</groupId>
        <artifactId>metaq-junit</artifactId>
        <version>${project.version}</version>
      </dependency>
      <dependency>
        <groupId>io.metaq</groupId>
        <artifactId>metaq-spring-boot-starter</artifactId>
        <version>${project.version}</version>
      </dependency>
      <dependency>
        <groupId>io.metaq</groupId>
        <artifactId>metaq-xa</artifactId>
        <version>${project.version}</version>
      </dependency>
    </dependencies>
  </dependencyManagement>
</project>
