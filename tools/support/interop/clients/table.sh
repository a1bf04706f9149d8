# The clients. To be sourced by ../clients.sh and ../migrate.sh.

# shellcheck shell=bash disable=SC2034 # those scripts read the columns

# The columns: the client's name here, the runtime, the package, codecs, and headers: one that occurs twice and one without a
# value, as far as the client can send them.
table='
java          java    kafka-clients        none,gzip,snappy,lz4,zstd  trace=é,trace=NULL
confluent     python  confluent-kafka      none,gzip,snappy,lz4,zstd  trace=é,trace=NULL
kafka_python  python  kafka-python         none,gzip,snappy,lz4,zstd  trace=é,trace=2
aio           python  aiokafka             none,gzip,snappy,lz4,zstd  trace=é,trace=NULL
kafkajs       node    kafkajs              none,gzip                  trace=é,trace=2
platformatic  node    @platformatic/kafka  none,gzip,snappy,lz4       trace=é,other=2
kafka-go      go      kafka-go             none,gzip,snappy,lz4,zstd  trace=é,trace=NULL
franz-go      go      franz-go             none,gzip,snappy,lz4,zstd  trace=é,trace=NULL
sarama        go      sarama               none,gzip,snappy,lz4,zstd  trace=é,trace=NULL
rdkafka       rust    rdkafka              none,gzip,snappy,lz4,zstd  trace=é,trace=NULL
rskafka       rust    rskafka              none,gzip,snappy,lz4,zstd  other=2,trace=é
kcat          kcat    kcat                 none,gzip,snappy,lz4,zstd  trace=é,trace=NULL
'

# look_up <client>: sets what its columns say.
look_up() {
    client=$1
    read -r _ runtime package codecs headers < <(grep "^$client " <<<"$table") ||
        { echo "no client $client; there are: $(awk '{ print $1 }' <<<"$table" | xargs)" >&2; exit 2; }
}
