<?xml version="1.0" encoding="UTF-8"?>
<!-- The gRPC starter alone. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>io.metaq</groupId>
    <artifactId>test-stacks</artifactId>
    <version>1.0.0</version>
  </parent>
  <artifactId>test-grpc</artifactId>
  <properties>
    <test.class>GrpcStarterTest</test.class>
  </properties>
  <dependencies>
    <dependency>
      <groupId>org.apache.rocketmq</groupId>
      <artifactId>rocketmq-v5-client-spring-boot-starter</artifactId>
      <version>${grpc-starter.version}</version>
    </dependency>
  </dependencies>
</project>
