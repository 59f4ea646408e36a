<?xml version="1.0" encoding="UTF-8"?>
<!-- Camunda's Apache-2.0 libraries, which compare.py and Compare.java read. The dependencies of
     zeebe-protocol are excluded, because some are under the Camunda License. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>beegate</groupId>
  <artifactId>upstream</artifactId>
  <version>1</version>
  <dependencies>
    <dependency>
      <groupId>io.camunda</groupId>
      <artifactId>zeebe-protocol</artifactId>
      <version>${protocol}</version>
      <exclusions><exclusion><groupId>*</groupId><artifactId>*</artifactId></exclusion></exclusions>
    </dependency>
    <dependency>
      <groupId>io.camunda</groupId>
      <artifactId>camunda-client-java</artifactId>
      <version>[8.10.7,)</version>
    </dependency>
  </dependencies>
</project>
