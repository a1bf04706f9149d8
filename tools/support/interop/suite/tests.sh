# Runs librdkafka's tests, and compares their results with the expected ones. To be sourced.

expected=$PWD/tools/support/interop/suite/expected.txt

# listed: the expected failures with the protocol of groups that this run uses.
listed() {
    if [ "${TEST_CONSUMER_GROUP_PROTOCOL:-}" = consumer ]; then cat "$expected"; else grep -v 'with KIP-848 only' "$expected"; fi
}

# expected_subtests <number>: those subtests of it that are expected to fail.
expected_subtests() {
    sed -n "s:^$1/\(.*\) | .*:\1:p" <(listed)
}

# run_tests <scenario> <test>...: JOBS at a time. Subtests that are expected to fail run apart, so that they hide no other
# result. Some tests measure times: what fails beside others runs again, without them. It gets new brokers, because
# 0033 would find the topics of its first run.
run_tests() {
    local scenario=$1 test subtest file
    shift
    for test; do
        run_job "$scenario" "$test"
        [[ $test != */* ]] || continue
        while read -r subtest; do run_job "$scenario" "$test/$subtest"; done < <(expected_subtests "$test")
    done
    wait_for_jobs 0
    for file in $(grep -l '^failed' "$results/$scenario"/*/result.txt); do
        IFS='|' read -r _ test _ <"$file"
        ! is_expected "$test" || continue
        mv "${file%/*}/output.txt" "${file%/*}/first-output.txt"
        stop_brokers
        start_brokers "$scenario"
        run_test "$scenario" "$test"
    done
}

# is_expected <test>: whether it is expected to fail.
is_expected() {
    grep -q "^$1 |" <(listed)
}

run_job() {
    wait_for_jobs $((${JOBS:-4} - 1))
    run_test "$@" &
}

# wait_for_jobs <count>: until at most so many are running, besides the brokers.
wait_for_jobs() {
    while [ "$(jobs -rp | wc -l)" -gt $((${#broker_pids[@]} + $1)) ]; do wait -n || true; done
}

# run_test <scenario> <number>[/<subtest>]: without a subtest, all that should pass. Leaves a line in result.txt.
run_test() {
    local name=$2 started=$SECONDS number subtest folder result reason status
    IFS=/ read -r number subtest <<<"$name"
    folder=$results/$1/${name//[\/ ]/-}
    mkdir -p "$folder"
    ln -sfn "$KAFKA_PATH/java" "$folder/java"
    (
        cd "$folder"
        export JAVA_SOURCES=$suite/java
        export RDKAFKA_TEST_CONF=$results/$1.conf TEST_SCENARIO=${1/rights/default} TEST_KAFKA_VERSION=4.2.0 TESTS=$number
        export ${subtest:+"SUBTESTS=$subtest"} "SUBTESTS_SKIP=$([ -n "$subtest" ] || expected_subtests "$number" | paste -sd ,)"
        timeout 900 "$runner" -L -p1 >output.txt 2>&1
    ) 2>/dev/null && result=passed || result=failed status=$?
    # The runner ends with a table: name, state, time, reason.
    sed 's/\x1b\[[0-9;]*m//g' "$folder/output.txt" | grep -a "^| ${number}_" | grep -av 'negative test flags' >"$folder/table.txt" || true
    grep -q 'FAILED\|RUNNING' "$folder/table.txt" && result=failed
    [ $result = failed ] || grep -q PASSED "$folder/table.txt" || result=skipped
    reason=$(grep -m1 'FAILED\|SKIPPED' "$folder/table.txt" | cut -d '|' -f 5- | cut -c 1-300) || reason=" exit status ${status:-0}"
    [ $result = passed ] && reason=
    echo "$result|$name|$reason" >"$folder/result.txt"
    printf '%-8s %s (%s s)%s\n' "$result" "$name" $((SECONDS - started)) "${reason:+:$reason}"
}

# report: what differs from the list of expected failures. Fails if anything does.
report() {
    local result name reason why passed=0 skipped=0 failed=0 faults=0
    echo
    while IFS='|' read -r result name reason; do
        why=$(sed -n "s:^$name | ::p" <(listed))
        [[ $result/$why != passed/sometimes:* ]] || why=
        case $result/${why:+expected} in
            passed/) passed=$((passed + 1)) ;;
            skipped/*) skipped=$((skipped + 1)) ;;
            failed/expected) failed=$((failed + 1)); echo "$name fails as expected: $why" ;;
            failed/) faults=$((faults + 1)); echo "$name FAILED:$reason" ;;
            passed/expected) faults=$((faults + 1)); echo "$name PASSED: remove it from ${expected#"$PWD/"}" ;;
        esac
    done < <(sort -t '|' -k 2 "$results"/*/*/result.txt)
    echo
    echo "librdkafka $librdkafka_version, $("$thalweg" --version), ${TEST_CONSUMER_GROUP_PROTOCOL:-classic} groups, $SECONDS s"
    echo "$failed expected failures, $skipped tests skipped by themselves; the output of each test is in $results"
    echo "kafka-suite: $passed passed, $faults failed"
    [ $faults = 0 ] && [ $passed -gt 0 ]
}
