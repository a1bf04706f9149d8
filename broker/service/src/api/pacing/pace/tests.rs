use super::*;

const INTERVAL_MAX: Duration = Duration::from_millis(10);

const fn at(micros: u64) -> Monotonic {
    Monotonic::new(Duration::from_micros(micros))
}

/// Sends a request every `gap_micros` for two seconds, whatever the responses. Returns the rounds
/// of the second second.
fn open_loop(
    pace: &mut Pace,
    from_seconds: u64,
    connections: u64,
    gap_micros: u64,
    busy: u8,
) -> usize {
    let mut rounds = Vec::new();
    for number in 0..2_000_000 / gap_micros {
        let now = at(from_seconds * 1_000_000 + number * gap_micros);
        let round = pace.request(Duration::from_micros(connections * gap_micros), now, || busy);
        if number * gap_micros >= 1_000_000 {
            rounds.push(round.unwrap_or(now));
        }
    }
    rounds.dedup();
    rounds.len()
}

#[test]
fn busy_cores_gather_many_producers() {
    let rounds = open_loop(&mut Pace::new(INTERVAL_MAX), 0, 50, 700, 95);
    assert!((100..=101).contains(&rounds), "{rounds}");
}

#[test]
fn nothing_waits_where_a_wait_does_not_pay() {
    let rounds = |interval_max, connections, gap_micros, busy| {
        open_loop(&mut Pace::new(interval_max), 0, connections, gap_micros, busy)
    };
    assert_eq!(rounds(INTERVAL_MAX, 50, 500, 60), 2_000, "spare time");
    assert_eq!(rounds(INTERVAL_MAX, 1, 500, 100), 2_000, "a single producer");
    assert_eq!(rounds(INTERVAL_MAX, 50, 8_000, 100), 125, "few requests");
    assert_eq!(rounds(Duration::ZERO, 50, 500, 100), 2_000, "switched off");
}

#[test]
fn pace_ends_with_the_load() {
    let mut pace = Pace::new(INTERVAL_MAX);
    open_loop(&mut pace, 0, 50, 500, 95);
    assert_eq!(open_loop(&mut pace, 2, 50, 500, 20), 2_000);
    open_loop(&mut pace, 4, 50, 500, 95);
    assert_eq!(pace.interval, INTERVAL_MAX);
    assert_eq!(pace.request(Duration::from_secs(1), at(6_200_000), || 95), None);
    assert_eq!(pace.interval, Duration::ZERO);
}

/// Other programs keep the cores busy, however long the interval is.
#[test]
fn producers_that_wait_for_responses_are_not_slowed() {
    for round_trip_micros in [300, 1_000, 9_000] {
        let mut pace = Pace::new(INTERVAL_MAX);
        open_loop(&mut pace, 0, 50, 500, 100);
        // The times of each producer's next request and of its last response.
        let mut producers = [(at(2_000_000), at(0)); 100];
        let mut last_wait = at(0);
        while let Some(times) = producers.iter_mut().min().filter(|it| it.0 < at(3_000_000)) {
            let (now, previous) = *times;
            let round = pace.request(now.since(previous), now, || 100);
            last_wait = round.unwrap_or(last_wait);
            let response = round.unwrap_or(now);
            *times = (response.plus(Duration::from_micros(round_trip_micros)), response);
        }
        assert!((at(2_000_000)..at(2_300_000)).contains(&last_wait), "{last_wait}");
    }
}

#[test]
fn prompt_request_passes_waiting_requests() {
    let mut pace = Pace::new(INTERVAL_MAX);
    open_loop(&mut pace, 0, 50, 500, 100);
    let mut request =
        |silence_ms| pace.request(Duration::from_millis(silence_ms), at(2_000_000), || 100);
    assert_eq!((request(1), request(3).is_some()), (None, true));
}
