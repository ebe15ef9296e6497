<?xml version="1.0" encoding="UTF-8"?>
<!-- Jedis, a client of Redis; .ci/toolchains copies it into the tests' cache. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>warren</groupId>
    <artifactId>interop</artifactId>
    <version>1</version>
  </parent>
  <artifactId>jedis</artifactId>
  <packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>redis.clients</groupId>
      <artifactId>jedis</artifactId>
      <version>8.0.2</version>
    </dependency>
  </dependencies>
</project>
