<?xml version="1.0" encoding="UTF-8"?>
<!-- HiveMQ's client needs another Netty than the clients of ../java; .ci/toolchains copies it into the tests' cache. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>warren</groupId>
    <artifactId>interop</artifactId>
    <version>1</version>
  </parent>
  <artifactId>hivemq</artifactId>
  <packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>com.hivemq</groupId>
      <artifactId>hivemq-mqtt-client</artifactId>
      <version>1.4.2</version>
    </dependency>
  </dependencies>
</project>
