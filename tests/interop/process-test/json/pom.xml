<?xml version="1.0" encoding="UTF-8"?>
<!-- Runs the JSON cases of `beegate test` through the Java library, which is the reference for their verdicts. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>beegate</groupId>
  <artifactId>json-cases</artifactId>
  <version>1</version>
  <properties>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
    <maven.compiler.release>25</maven.compiler.release>
    <output.folder>${java.io.tmpdir}/beegate-json-cases</output.folder>
  </properties>
  <dependencies>
    <dependency>
      <groupId>io.camunda</groupId>
      <artifactId>camunda-process-test-java</artifactId>
      <version>8.9.0-rc3</version>
    </dependency>
    <dependency>
      <groupId>org.slf4j</groupId>
      <artifactId>slf4j-nop</artifactId>
      <version>2.0.20</version>
    </dependency>
  </dependencies>
  <build>
    <directory>${output.folder}</directory>
    <testSourceDirectory>src</testSourceDirectory>
    <testResources>
      <testResource><directory>cases</directory><targetPath>test-cases</targetPath></testResource>
    </testResources>
    <plugins>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-compiler-plugin</artifactId>
        <version>3.16.0</version>
      </plugin>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-resources-plugin</artifactId>
        <version>3.5.0</version>
      </plugin>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-surefire-plugin</artifactId>
        <version>3.7.0</version>
        <configuration>
          <!-- The run is too short for the optimizing compiler to pay off. -->
          <argLine>-XX:TieredStopAtLevel=1 -XX:+UseSerialGC</argLine>
          <!-- The library writes its own coverage report there. -->
          <workingDirectory>${output.folder}</workingDirectory>
        </configuration>
      </plugin>
    </plugins>
  </build>
</project>
