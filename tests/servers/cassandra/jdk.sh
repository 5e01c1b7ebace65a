# Selects a JDK 17, since Cassandra 5 runs on no later one. Sourced by the scripts beside it.
for jdk in /usr/lib/jvm/*-17-* /Library/Java/JavaVirtualMachines/*-17*/Contents/Home "${RAPPORT_TEST_CQL_JDK:-}"; do
  if [ -n "$jdk" ] && [ -x "$jdk/bin/javac" ]; then PATH="$jdk/bin:$PATH"; fi
done

# The JDK's internals that Cassandra uses, as options of java.
opens=()
for package in java.io java.lang java.lang.module java.lang.reflect java.math java.net java.nio java.util \
  java.util.concurrent java.util.concurrent.atomic jdk.internal.loader jdk.internal.math jdk.internal.misc \
  jdk.internal.module jdk.internal.ref jdk.internal.reflect jdk.internal.util.jar sun.nio.ch; do
  opens+=(--add-opens "java.base/$package=ALL-UNNAMED")
done
opens+=(--add-opens jdk.management/com.sun.management.internal=ALL-UNNAMED)
exports=()
for package in java.base/jdk.internal.misc java.base/jdk.internal.ref java.base/sun.nio.ch \
  java.base/java.lang.ref java.management.rmi/com.sun.jmx.remote.internal.rmi java.rmi/sun.rmi.registry \
  java.rmi/sun.rmi.server java.sql/java.sql jdk.unsupported/sun.misc; do
  exports+=(--add-exports "$package=ALL-UNNAMED")
done
