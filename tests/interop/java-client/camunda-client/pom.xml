<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>beegate</groupId>
    <artifactId>java-client</artifactId>
    <version>1</version>
  </parent>
  <artifactId>camunda-client</artifactId>
  <properties>
    <library.version>8.10.7</library.version>
    <library>io.camunda.client</library>
    <client>CamundaClient</client>
  </properties>
  <dependencies>
    <dependency>
      <groupId>io.camunda</groupId>
      <artifactId>camunda-client-java</artifactId>
      <version>${library.version}</version>
    </dependency>
    <dependency>
      <groupId>org.slf4j</groupId>
      <artifactId>slf4j-simple</artifactId>
      <version>2.0.20</version>
    </dependency>
  </dependencies>
</project>
