<?xml version="1.0" encoding="UTF-8"?>
<!-- An application with nothing but Kotlin and the installed SDK. `tests/phones.sh kotlin` adds the manual's example. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>example</groupId>
  <artifactId>consumer</artifactId>
  <version>1</version>

  <properties>
    <kotlin.version>2.5.0</kotlin.version>
  </properties>

  <dependencies>
    <dependency>
      <groupId>stentor</groupId>
      <artifactId>stentor-client</artifactId>
      <version>${stentor.version}</version>
    </dependency>
    <dependency>
      <groupId>org.jetbrains.kotlin</groupId>
      <artifactId>kotlin-stdlib</artifactId>
      <version>${kotlin.version}</version>
    </dependency>
  </dependencies>

  <build>
    <sourceDirectory>src/main/kotlin</sourceDirectory>
    <plugins>
      <plugin>
        <groupId>org.jetbrains.kotlin</groupId>
        <artifactId>kotlin-maven-plugin</artifactId>
        <version>${kotlin.version}</version>
      </plugin>
    </plugins>
  </build>
</project>
