<?xml version="1.0" encoding="UTF-8"?>
<!-- The CQL server of the tests: Apache Cassandra with what it needs, copied into target/cassandra/lib by tests/servers/cassandra/serve. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>rapport.tests</groupId>
  <artifactId>cql-server</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>org.apache.cassandra</groupId>
      <artifactId>cassandra-all</artifactId>
      <version>5.0.9</version>
    </dependency>
  </dependencies>
</project>
