<?xml version="1.0" encoding="UTF-8"?>
<!-- The installed SDK in Android's framework on the JVM, compiled by the oldest Kotlin that it supports. `tests/phones.sh android` runs it. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>example</groupId>
  <artifactId>robolectric</artifactId>
  <version>1</version>

  <dependencies>
    <dependency>
      <groupId>stentor</groupId>
      <artifactId>stentor-client</artifactId>
      <version>${stentor.version}</version>
    </dependency>
    <dependency>
      <groupId>org.robolectric</groupId>
      <artifactId>robolectric</artifactId>
      <version>4.19</version>
      <exclusions>
        <exclusion><groupId>org.robolectric</groupId><artifactId>nativeruntime-dist-compat</artifactId></exclusion>
      </exclusions>
    </dependency>
    <dependency>
      <groupId>org.robolectric</groupId>
      <artifactId>android-all</artifactId>
      <version>15-robolectric-12650502</version>
    </dependency>
    <dependency>
      <groupId>androidx.tracing</groupId>
      <artifactId>tracing</artifactId>
      <version>1.1.0</version>
      <type>aar</type>
    </dependency>
    <dependency>
      <groupId>junit</groupId>
      <artifactId>junit</artifactId>
      <version>4.13.2</version>
    </dependency>
  </dependencies>

  <build>
    <sourceDirectory>src/main/kotlin</sourceDirectory>
    <plugins>
      <plugin>
        <groupId>org.jetbrains.kotlin</groupId>
        <artifactId>kotlin-maven-plugin</artifactId>
        <version>2.2.21</version>
      </plugin>
    </plugins>
  </build>
</project>
