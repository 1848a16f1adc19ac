<?xml version="1.0" encoding="UTF-8"?>
<!-- The binder and the gRPC starter beside rocketmq-spring. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>io.metaq</groupId>
    <artifactId>test-stacks</artifactId>
    <version>1.0.0</version>
  </parent>
  <artifactId>test-together</artifactId>
  <properties>
    <test.class>TogetherTest</test.class>
  </properties>
  <dependencies>
    <!-- First, because the classic client brings rocketmq-proto, whose classes have the names of the gRPC client's. -->
    <dependency>
      <groupId>org.apache.rocketmq</groupId>
      <artifactId>rocketmq-v5-client-spring-boot-starter</artifactId>
      <version>${grpc-starter.version}</version>
    </dependency>
    <dependency>
      <groupId>org.apache.rocketmq</groupId>
      <artifactId>rocketmq-spring-boot-starter</artifactId>
      <version>2.3.6</version>
    </dependency>
    <dependency>
      <groupId>com.alibaba.cloud</groupId>
      <artifactId>spring-cloud-starter-stream-rocketmq</artifactId>
      <version>${binder.version}</version>
    </dependency>
  </dependencies>
</project>
