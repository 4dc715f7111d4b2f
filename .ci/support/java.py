"""The options with which Java programs are started."""

# For a short run, the optimising compiler and a concurrent collector cost more than they save. A later -Xmx overrides this one.
OPTIONS = ["-Xmx192m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"]
JAVA = ["java", *OPTIONS]
# For benchmarks: the options of Kafka's connect-mirror-maker.sh, but for its heap limit of 2 GB.
PRODUCTION_OPTIONS = [
    "-Xms256m",
    "-Xmx512m",
    "-server",
    "-XX:+UseG1GC",
    "-XX:MaxGCPauseMillis=20",
    "-XX:InitiatingHeapOccupancyPercent=35",
]
