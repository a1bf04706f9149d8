//! The commands in `docs/operating/tiering.md`: switching on, a drill, a return from the store, and switching off.

use thalweg_harness::ClosedPort;

use super::script::{Shell, commands};

const PAGE: &str = include_str!("../../../../docs/operating/tiering.md");

/// The ports of the original, of the drill, and of the new cluster.
const PORTS: [u16; 3] = [9092, 9192, 9292];

const FUNCTIONS: &str = r#"
eventually() {
    local end=$((SECONDS + 100))
    until "$@"; do
        ((SECONDS < end)) || { echo "not in time: $*"; thalweg remote status; return 1; } >&2
        sleep 0.1
    done
}
answers() { thalweg cluster status --broker "$1" > /dev/null; }
saved() { [[ $(thalweg topic describe history --output json) == *'"saved_end":1000,'* ]]; }
objects() { find store -type f -exec cksum {} + | sort; }
"#;

/// The commands of one part of the page.
fn part(name: &str) -> Vec<String> {
    let documented = commands(PAGE, &format!("<!-- tour: {name} -->"));
    assert!(!documented.is_empty(), "the page has no commands for {name}");
    let line = |command: String| {
        let Some(begun) = command.strip_suffix(" &") else { return command };
        let address = begun.split(' ').skip_while(|word| *word != "--listen").nth(1).unwrap();
        format!("{begun} >> brokers.log 2>&1 &\neventually answers {address}")
    };
    documented.into_iter().map(line).collect()
}

#[test]
#[ignore = "slow: runs real processes"]
fn every_line_for_tiered_storage_works() {
    let line = |text: &str| vec![text.to_owned()];
    let mut lines = [
        line("export THALWEG_BROKER=127.0.0.1:9092"),
        part("tiering"),
        line("eventually saved"),
        part("watching"),
        line("objects"),
        part("drill"),
        line("objects"),
        line("kill -9 %1 %2; wait; rm -r data drill"),
        part("coming back"),
        part("switching off"),
        line("thalweg remote status"),
    ]
    .concat();
    let ports = PORTS.map(|number| (number, ClosedPort::reserve()));
    for line in &mut lines {
        for (number, port) in &ports {
            *line = line.replace(&format!("127.0.0.1:{number}"), &port.address);
        }
    }
    let shell = Shell::new(&[
        ("THALWEG_HTTP_ADDRESS", "127.0.0.1:0"),
        ("THALWEG_STORAGE__FREE_BYTES_MIN", "1MiB"),
    ]);
    let printed = shell.run(FUNCTIONS, &lines);
    let of = |start: &str| -> Vec<&str> {
        let found = lines.iter().zip(&printed).filter(|(line, _)| line.starts_with(start));
        found.map(|(_, output)| output.as_str()).collect()
    };
    let all = (1..=1000).map(|it| it.to_string()).collect::<Vec<_>>().join("\n") + "\n";
    assert_eq!(of("thalweg consume"), [&all, &all]);
    let objects = of("objects");
    assert!(objects[0].contains("catalog") && objects[0] == objects[1], "{objects:?}");
    assert!(printed.last().unwrap().contains("no topic is tiered"), "{printed:#?}");
}
