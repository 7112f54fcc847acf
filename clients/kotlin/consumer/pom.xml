<?xml version="1.0" encoding="UTF-8"?>
<!-- An application with nothing but the installed SDK. `tests/phones.sh kotlin` adds the manual's example. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>example</groupId>
  <artifactId>consumer</artifactId>
  <version>1</version>

  <dependencies>
    <dependency>
      <groupId>stentor</groupId>
      <artifactId>stentor-client</artifactId>
      <version>${stentor.version}</version>
    </dependency>
  </dependencies>

  <build>
    <sourceDirectory>src/main/kotlin</sourceDirectory>
    <plugins>
      <plugin>
        <groupId>org.jetbrains.kotlin</groupId>
        <artifactId>kotlin-maven-plugin</artifactId>
        <version>2.5.0</version>
      </plugin>
    </plugins>
  </build>
</project>
