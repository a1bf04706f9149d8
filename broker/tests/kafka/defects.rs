//! Planted defects in Kafka's protocol. The test beside each one fails with it.

use thalweg_foundation::defects::Defect;
use thalweg_harness::assert_fails_with;

const CAUGHT_BY: [(Defect, &str); 13] = [
    // Codecs.
    (Defect::NullRecords, "fetch::entries_without_records_are_empty"),
    (Defect::RefuseVersionInNewer, "connection::newer_client_falls_back_to_known_versions"),
    (Defect::AddressOfOtherListener, "listeners::client_behind_a_proxy_stays_behind_it"),
    (Defect::RepeatInvalidBatches, "rejected_batches::each_invalid_batch_has_its_error"),
    // The order of responses.
    (Defect::RespondOutOfOrder, "fetch::produce_behind_a_long_poll_is_not_delayed"),
    (Defect::RespondWithoutAcks, "cases::metadata_follows_a_request_without_response"),
    // Fetch sessions.
    (Defect::IgnoreSessionEpoch, "sessions::client_out_of_step_learns_why"),
    (Defect::OmitBacklog, "sessions::consumer_catches_up_within_its_session"),
    (Defect::StarveOtherPartitions, "sessions::large_backlog_does_not_starve_other_partitions"),
    // Transactions.
    (Defect::FetchOmitsAborts, "transactions::records::waiting_fetch_learns_of_the_abort"),
    // Sequences of idempotent producers.
    (Defect::IgnoreSequenceGap, "sequences::client_repeats_its_last_five_batches"),
    (Defect::IgnoreProducerEpoch, "sequences::batch_of_an_earlier_epoch_is_refused"),
    (Defect::TrustRepeatedSequence, "produce::kafkajs_encodes_a_repeated_batch_anew"),
];

#[test]
fn each_defect_makes_its_test_fail() {
    std::thread::scope(|scope| {
        for (defect, test) in CAUGHT_BY {
            scope.spawn(move || assert_fails_with(defect, test));
        }
    });
}
