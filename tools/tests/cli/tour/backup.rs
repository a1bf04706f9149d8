//! The commands in `docs/operating/backing-up.md` and `docs/operating/restoring.md`, beside a
//! running original.

use thalweg_harness::ClosedPort;

use super::script::Shell;
use super::step::{Step, assert_includes, tour};

const BACKING_UP: &str = "docs/operating/backing-up.md";
const RESTORING: &str = "docs/operating/restoring.md";

/// The original's port, and those of the new cluster.
const PORTS: [u16; 4] = [9092, 9192, 9193, 9194];

const FUNCTIONS: &str = r#"
eventually() {
    local end=$((SECONDS + 200))
    until "$@"; do
        ((SECONDS < end)) || { echo "not in time: $*"; thalweg cluster status; return 1; } >&2
        sleep 0.1
    done
}
answers() { thalweg cluster status --broker "$1" > /dev/null; }
grown() { [[ $(thalweg topic describe events --output json) =~ \"isr\":\[.,.,.\] ]]; }
"#;

const BEFORE: &str = "
export THALWEG_BROKER=127.0.0.1:9092
thalweg serve --data-dir data --listen 127.0.0.1:9092 > original.log 2>&1 &
eventually answers 127.0.0.1:9092
thalweg topic create events
seq 3 | thalweg produce events
thalweg consume events --group readers --count 2";

#[test]
#[ignore = "slow: runs real processes"]
fn every_line_for_backup_and_restore_works() {
    let mut steps = [BACKING_UP, RESTORING].map(|page| tour(page, "backup")).concat();
    assert_includes(&steps, &["backup create", "backup verify", "backup restore", "--join"]);
    for step in &mut steps {
        let Some(begun) = step.command.strip_suffix(" &") else { continue };
        let address = begun.split(' ').skip_while(|word| *word != "--listen").nth(1).unwrap();
        step.command = format!("{begun} >> new.log 2>&1 &\neventually answers {address}");
    }
    steps.insert(0, Step::new(BEFORE));
    steps.push(Step::new("eventually grown; thalweg consume events --group readers --timeout 1m"));

    let ports = PORTS.map(|number| (number, ClosedPort::reserve()));
    for step in &mut steps {
        for (number, port) in &ports {
            step.move_port(*number, &port.address);
        }
    }
    let shell = Shell::new(&[
        ("THALWEG_HTTP_ADDRESS", "127.0.0.1:0"),
        ("THALWEG_STORAGE__FREE_BYTES_MIN", "1MiB"),
    ]);
    let printed = shell.run(FUNCTIONS, &steps);
    assert_eq!(printed.last().unwrap(), "3\n", "{printed:#?}");
}
