//! Tests each row of the table, and when connections are closed.

use super::*;

const SECOND: Duration = Duration::from_secs(1);

fn healthy() -> Symptoms {
    Symptoms { image_age: Some(Duration::ZERO), ..Symptoms::default() }
}

fn hanging(seconds: u32) -> Symptoms {
    Symptoms { hang: Some(("/data".to_owned(), SECOND * seconds)), ..healthy() }
}

fn out_of_touch(other: OtherController) -> Symptoms {
    Symptoms { image_age: Some(SECOND * 5), other_controller: Some(other), ..healthy() }
}

fn quarantined(sickness: Sickness) -> Symptoms {
    Symptoms { quarantine: Some(UnreadyReason::Quarantine(sickness)), ..healthy() }
}

/// The seconds, of the first thirty, at which connections are closed.
fn closings(symptoms: impl Fn(u32) -> Symptoms) -> Vec<u32> {
    let mut diagnosis = Diagnosis::new(SECOND * 2);
    let closes = |at: &u32| diagnosis.step(&symptoms(*at), Monotonic::new(SECOND * *at)).closes;
    (0..30).filter(closes).collect()
}

#[test]
fn symptoms_decide_about_readiness_and_leaderships() {
    use OtherController::{Exists, Impossible, Likely, Unknown};
    let unconfirmed = |may_be_replaced| UncertaintyScope::Unconfirmed { may_be_replaced };
    let rows = [
        (healthy(), None, UncertaintyScope::None),
        (
            Symptoms { image_age: Some(SECOND * 4), ..out_of_touch(Exists) },
            None,
            UncertaintyScope::None,
        ),
        (out_of_touch(Exists), Some("cut_off"), UncertaintyScope::All),
        (
            Symptoms { image_age: Some(SECOND * 4), ..out_of_touch(Likely) },
            None,
            UncertaintyScope::None,
        ),
        (out_of_touch(Likely), Some("cut_off"), UncertaintyScope::UnconfirmedOrUnderReplicated),
        (out_of_touch(Unknown), None, unconfirmed(true)),
        (out_of_touch(Impossible), None, unconfirmed(false)),
        (hanging(2), Some("hanging_disk"), UncertaintyScope::None),
        (
            Symptoms { behind_for: STUCK_AFTER, ..hanging(2) },
            Some("hanging_disk"),
            UncertaintyScope::All,
        ),
        (Symptoms { is_blocked: true, ..healthy() }, Some("hanging_disk"), UncertaintyScope::All),
        (
            Symptoms { is_blocked: true, ..Symptoms::default() },
            Some("hanging_disk"),
            UncertaintyScope::None,
        ),
        (
            Symptoms { behind_for: STUCK_AFTER, ..healthy() },
            Some("stuck_metadata"),
            unconfirmed(true),
        ),
        (quarantined(Sickness::SlowDisk), Some("slow_disk"), UncertaintyScope::None),
    ];
    for (symptoms, code, uncertainty) in rows {
        let treatment = Diagnosis::new(SECOND * 2).step(&symptoms, Monotonic::ZERO);
        let found =
            (treatment.unready_reason.as_ref().map(UnreadyReason::code), treatment.uncertainty);
        assert_eq!(found, (code, uncertainty), "{symptoms:?}");
    }
}

#[test]
fn clients_of_an_uncertain_leader_are_sent_away_soon() {
    let symptoms = |at| Symptoms {
        image_age: Some(SECOND * at),
        has_uncertain_leaderships: at > 5,
        ..out_of_touch(OtherController::Unknown)
    };
    assert_eq!(closings(symptoms), [5, 8, 11, 14, 17, 29]);
}

#[test]
fn lost_majority_closes_nothing_if_leaderships_are_certain() {
    assert_eq!(closings(|_| out_of_touch(OtherController::Impossible)), [0; 0]);
}

#[test]
fn long_hang_and_blocked_port_close_connections_once() {
    assert_eq!(closings(hanging), [6]);
    assert_eq!(closings(|_| quarantined(Sickness::Unreachable)), [0]);
    assert_eq!(closings(|_| quarantined(Sickness::Flapping)), [0; 0]);
    assert_eq!(closings(|at| Symptoms { image_age: None, ..hanging(at) }), [0; 0], "it is alone");
}

#[test]
fn slow_link_to_the_controller_closes_nothing() {
    assert_eq!(closings(|at| Symptoms { image_age: Some(SECOND * at), ..healthy() }), [0; 0]);
}
