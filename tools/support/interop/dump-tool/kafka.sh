# Fetches Kafka's jars with Maven, and runs its classes. To be sourced in the project's folder.

# The release with which codecs, topic settings and responses are compared. Other checks use the release in pom.xml.
kafka_reference=4.4.0

# Sets kafka_version and kafka_jars; else says in `missing` what is not there.
fetch_kafka() {
    local tool pom=tools/support/interop/dump-tool/pom.xml
    for tool in java javac mvn; do
        command -v "$tool" >/dev/null || { missing="no $tool"; return 1; }
    done
    kafka_version=${KAFKA_VERSION:-$(sed -n 's|.*<kafka.version>\(.*\)</kafka.version>.*|\1|p' "$pom")}
    kafka_jars=$PWD/target/dump-tool/kafka-$kafka_version
    # Kafka 2 and 3 bring loggers that would compete with slf4j-simple.
    fetch_jars "$pom" "$kafka_jars" "-Dkafka.version=$kafka_version" -DexcludeArtifactIds=slf4j-reload4j,slf4j-log4j12
}

# fetch_jars <pom> <folder> <options of Maven>...: does nothing if the folder has the dependencies of this pom already.
fetch_jars() {
    cmp -s "$1" "$2/.complete" && return 0
    mkdir -p "$2"
    # The jars of other versions would stay on the class path.
    rm -f "$2"/*.jar
    if ! mvn --quiet --batch-mode --file "$1" "${@:3}" dependency:copy-dependencies -DincludeScope=runtime \
        "-DoutputDirectory=$2" >"$2/maven.txt" 2>&1; then
        missing="nothing fetched: Maven failed, see $2/maven.txt"
        return 1
    fi
    cp "$1" "$2/.complete"
}

# kafka <class or source file> <arguments>: warnings of Kafka's classes go to standard error.
kafka() {
    "${kafka_java[@]}" "-Dorg.slf4j.simpleLogger.defaultLogLevel=${KAFKA_LOG_LEVEL:-warn}" -cp "$kafka_jars/*" "$@"
}
kafka_java=(java -Xshare:auto -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Dfile.encoding=UTF-8 -Dsun.stdout.encoding=UTF-8
    -Dorg.slf4j.simpleLogger.defaultLogLevel=warn)
