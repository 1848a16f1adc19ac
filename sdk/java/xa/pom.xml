<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>io.metaq</groupId>
    <artifactId>metaq-parent</artifactId>
    <version>1.0.0</version>
  </parent>
  <artifactId>metaq-xa</artifactId>
  <name>MetaQ XA</name>
  <description>Sends and receives of MetaQ within JTA transactions</description>
  <properties>
    <maven.compiler.release>11</maven.compiler.release>
    <module.name>io.metaq.xa</module.name>
    <lint>all</lint>
  </properties>
  <dependencies>
    <!-- Maven takes the version that is nearest to the application. Two POMs put our rocketmq-client at depth 4, below that of
         rocketmq-spring-boot-starter at depth 3. The scope provided would break applications that name no client. -->
    <dependency>
      <groupId>io.metaq</groupId>
      <artifactId>metaq-xa-defaults</artifactId>
      <version>${project.version}</version>
      <type>pom</type>
    </dependency>
    <dependency>
      <groupId>jakarta.transaction</groupId>
      <artifactId>jakarta.transaction-api</artifactId>
      <version>2.0.1</version>
    </dependency>
    <dependency>
      <groupId>org.jboss.narayana.jta</groupId>
      <artifactId>narayana-jta</artifactId>
      <version>7.3.4.Final</version>
      <scope>provided</scope>
      <exclusions>
        <exclusion><groupId>*</groupId><artifactId>*</artifactId></exclusion>
      </exclusions>
    </dependency>
    <dependency>
      <groupId>com.atomikos</groupId>
      <artifactId>transactions-jta</artifactId>
      <version>6.0.0</version>
      <classifier>jakarta</classifier>
      <scope>provided</scope>
    </dependency>
    <dependency>
      <groupId>org.junit.jupiter</groupId>
      <artifactId>junit-jupiter</artifactId>
      <version>${junit.version}</version>
      <scope>test</scope>
    </dependency>
  </dependencies>
</project>
