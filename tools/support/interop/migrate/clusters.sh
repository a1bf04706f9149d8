# Starts the Kafka of $release and a broker of ours. To be sourced by ../migrate.sh.

# shellcheck shell=bash disable=SC2034,SC2154 # the files of migrate.sh share its variables

# Applications.java gives it to the user `migrate`.
password=$(openssl rand -hex 12)
common_settings=("${kafka_settings[@]}" log.cleaner.backoff.ms=200 log.initial.task.delay.ms=100
    transaction.state.log.num.partitions=1 share.coordinator.state.topic.num.partitions=1)

is_secured() { [ "$release" = "${SECURED:-3.9.2}" ]; }

# Sets kafka_address for the copier and plain_address for the applications, and writes client.properties.
start_source() {
    KAFKA_VERSION=${release%x3} fetch_kafka || fail "$missing"
    kafka_settings=("${common_settings[@]}") kafka_address=
    echo security.protocol=PLAINTEXT >"$work/client.properties"
    if [[ $release = 2.* ]]; then
        start_with_zookeeper
    elif has_three_brokers; then
        start_three_brokers
    elif is_secured; then
        start_secured
    else
        start_kafka_broker 1 "$(free_port)" 1
        plain_address=$kafka_address
    fi
}

# Without ZooKeeper, Kafka 2.8 has no transactions.
start_with_zookeeper() {
    local zookeeper_port
    zookeeper_port=$(free_port) kafka_address=127.0.0.1:$(free_port)
    plain_address=$kafka_address
    printf '%s\n' "dataDir=$work/zookeeper" "clientPort=$zookeeper_port" clientPortAddress=127.0.0.1 admin.enableServer=false \
        forceSync=no >"$work/zookeeper.properties"
    printf '%s\n' broker.id=1 "listeners=PLAINTEXT://$kafka_address" "log.dirs=$work/kafka-1" \
        "zookeeper.connect=127.0.0.1:$zookeeper_port" zookeeper.connection.timeout.ms=120000 offsets.topic.replication.factor=1 \
        transaction.state.log.replication.factor=1 transaction.state.log.min.isr=1 group.initial.rebalance.delay.ms=0 \
        controlled.shutdown.enable=false "${kafka_settings[@]}" >"$work/kafka-1.properties"
    start_java kafka-zookeeper org.apache.zookeeper.server.ZooKeeperServerMain "$work/zookeeper.properties"
    start_java kafka-1 kafka.Kafka "$work/kafka-1.properties"
}

# start_java <name of the log> <class> <file with settings>
start_java() {
    java "${kafka_options[@]}" -Dorg.slf4j.simpleLogger.defaultLogLevel=warn -cp "$kafka_jars/*" "${@:2}" >"$work/$1.txt" 2>&1 &
    kafka_pids+=($!)
}

# Only the copier uses the secured port. Its logins expire after five seconds.
start_secured() {
    local controller secured listeners
    controller=$(free_port) secured=127.0.0.1:$(free_port) plain_address=127.0.0.1:$(free_port)
    listeners=PLAINTEXT://$plain_address,SASL_SSL://$secured
    make_keys >"$logs/keys.txt" 2>&1 || fail "cannot make the keys"
    kafka_settings+=("listeners=$listeners,CONTROLLER://127.0.0.1:$controller" "advertised.listeners=$listeners"
        "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT"
        "ssl.keystore.location=$work/kafka.p12" ssl.keystore.type=PKCS12 ssl.keystore.password=changeit
        sasl.enabled.mechanisms=SCRAM-SHA-512 listener.name.sasl_ssl.scram-sha-512.connections.max.reauth.ms=5000
        "listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;"
        authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer super.users=User:ANONYMOUS)
    start_kafka_broker 1 "$controller" 1
    kafka_address=$secured
    echo "$password" >"$work/migrate.password"
    # The sample of the page.
    sed -n "/^\`\`\`properties/,/^\`\`\`/{ /\`\`\`/d; s/PASSWORD/$password/; p; }" "$page" >"$work/client.properties"
}

make_keys() {
    local new_key=(-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2)
    openssl req -x509 "${new_key[@]}" -subj /CN=ca -keyout "$work/ca.key" -out "$work/ca.pem" &&
        openssl req -x509 "${new_key[@]}" -subj /CN=kafka -keyout "$work/kafka.key" -out "$work/kafka.pem" -CA "$work/ca.pem" \
            -CAkey "$work/ca.key" -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1 &&
        openssl pkcs12 -export -in "$work/kafka.pem" -inkey "$work/kafka.key" -passout pass:changeit -out "$work/kafka.p12" &&
        keytool -importcert -noprompt -storetype JKS -keystore "$work/truststore.jks" -storepass changeit -file "$work/ca.pem"
}

# With access that is only reported, the broker stores ACLs, and the applications need no login.
start_target() {
    local login=()
    thalweg_options=(--set auto_create_topics=false)
    if is_secured; then
        (umask 077 && openssl rand -hex 32 >"$work/cluster.secret" && openssl rand -hex 16 >"$work/admin.password")
        thalweg_options+=(--cluster-secret-file "$work/cluster.secret" --set access.mode=report
            --set "access.admin_password_file=$work/admin.password")
        login=(--user admin --password-file "$work/admin.password")
    fi
    start_thalweg 1
    "$thalweg" context add target --broker "$thalweg_address" "${login[@]}" >/dev/null 2>&1
    "$thalweg" context use target >/dev/null 2>&1
}
