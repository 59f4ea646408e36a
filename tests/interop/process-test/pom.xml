<?xml version="1.0" encoding="UTF-8"?>
<!-- A typical Camunda Process Test suite, for a broker that is already running. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>beegate</groupId>
  <artifactId>process-test</artifactId>
  <version>1</version>
  <properties>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
    <maven.compiler.release>25</maven.compiler.release>
    <camunda.version>8.10.7</camunda.version>
    <!-- The broker's ports on this machine. -->
    <grpc>26500</grpc>
    <rest>8080</rest>
    <monitoring>9600</monitoring>
  </properties>
  <dependencies>
    <dependency>
      <groupId>io.camunda</groupId>
      <artifactId>camunda-process-test-java</artifactId>
      <version>${camunda.version}</version>
      <!-- Not every mirror has these, and no test needs them. src/io stands in for the first. -->
      <exclusions>
        <exclusion><groupId>io.camunda</groupId><artifactId>camunda-process-test-coverage</artifactId></exclusion>
        <exclusion><groupId>io.camunda</groupId><artifactId>camunda-process-test-json-test-cases</artifactId></exclusion>
      </exclusions>
    </dependency>
    <dependency>
      <groupId>io.camunda</groupId>
      <artifactId>zeebe-protocol</artifactId>
      <!-- The version that the embedded broker's exported records name. -->
      <version>8.10.0</version>
      <!-- One of its dependencies is under the Camunda License. -->
      <exclusions><exclusion><groupId>io.camunda</groupId><artifactId>*</artifactId></exclusion></exclusions>
    </dependency>
    <dependency>
      <groupId>org.slf4j</groupId>
      <artifactId>slf4j-simple</artifactId>
      <version>2.0.20</version>
    </dependency>
  </dependencies>
  <build>
    <directory>${java.io.tmpdir}/beegate-process-test-${camunda.version}</directory>
    <testSourceDirectory>src</testSourceDirectory>
    <testResources>
      <testResource><directory>resources</directory><filtering>true</filtering></testResource>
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
      </plugin>
    </plugins>
  </build>
</project>
