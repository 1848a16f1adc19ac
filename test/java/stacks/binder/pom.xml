<?xml version="1.0" encoding="UTF-8"?>
<!-- The binder alone. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>io.metaq</groupId>
    <artifactId>test-stacks</artifactId>
    <version>1.0.0</version>
  </parent>
  <artifactId>test-binder</artifactId>
  <properties>
    <test.class>BinderTest</test.class>
    <classic.version>5.3.1</classic.version>
  </properties>
  <dependencies>
    <dependency>
      <groupId>com.alibaba.cloud</groupId>
      <artifactId>spring-cloud-starter-stream-rocketmq</artifactId>
      <version>${binder.version}</version>
    </dependency>
    <dependency>
      <groupId>org.apache.rocketmq</groupId>
      <artifactId>rocketmq-client</artifactId>
      <version>${classic.version}</version>
    </dependency>
    <dependency>
      <groupId>org.apache.rocketmq</groupId>
      <artifactId>rocketmq-acl</artifactId>
      <version>${classic.version}</version>
    </dependency>
  </dependencies>
</project>
