<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>io.metaq</groupId>
    <artifactId>metaq-parent</artifactId>
    <version>1.0.0</version>
    <relativePath>../..</relativePath>
  </parent>
  <artifactId>metaq-xa-defaults</artifactId>
  <packaging>pom</packaging>
  <name>MetaQ XA defaults</name>
  <description>Adds a level above the default client of metaq-xa, so that Maven prefers the application's client</description>
  <dependencies>
    <dependency>
      <groupId>io.metaq</groupId>
      <artifactId>metaq-xa-default-client</artifactId>
      <version>${project.version}</version>
      <type>pom</type>
    </dependency>
  </dependencies>
</project>
