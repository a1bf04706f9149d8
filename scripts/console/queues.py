"""The daily work on a queue, performed with clicks, and checked with real workers."""

from accessibility import barriers
from layout import faults
from scene import Scene, expect

QUEUE = "/groups/mailers"

# Ann's first mail fails, and Bob's is rejected. The other mails succeed.
FAILING = """case $(cat) in
    welcome) echo 'mailbox is full' >&2; exit 1;;
    spam) echo '550 <bob@example.com>: no such user' >&2; exit 65;;
esac"""


def operate_a_queue(scene: Scene) -> None:
    run = scene.cluster.run
    run("topic", "create", "mails", "--partitions", "1")
    mails = b"ann:welcome\nbob:spam\nann:invoice\nann:reminder\neve:thanks\n"
    run("produce", "mails", "--key-separator", ":", stdin=mails)
    backoff = ("--backoff", "1h", "--config", "share.retry.backoff.max.ms=3600000")
    run("queue", "create", "mailers", "--topic", "mails", "--ordered", *backoff)
    pause_and_resume(scene)
    run("work", "mailers", "--count", "3", "--", "sh", "-c", FAILING)
    free_a_stuck_key(scene)
    redrive_letters(scene)
    scene.open("/")
    run("group", "delete", "mailers", "--yes")
    for topic in ("mails", "dlq.mailers"):
        run("topic", "delete", topic, "--yes")


def pause_and_resume(scene: Scene) -> None:
    browser = scene.browser
    scene.open("/")
    follow(scene, "#sections a", "Queues")
    follow(scene, "#queues a", "mailers")
    browser.see("#diagnosis[data-cause=no-members]", "records are ready")
    browser.see("#settings", "share.ordering")
    for verb, status in (("Pause", "paused"), ("Resume", "no-members")):
        follow(scene, "#pause", verb)
        follow(scene, "#confirm", verb)
        browser.see(f"#diagnosis[data-cause={status}]")
        described = scene.cluster.json("queue", "describe", "mailers")[0]
        expect("the status on the command line", described["status"], status)


def free_a_stuck_key(scene: Scene) -> None:
    browser, stuck = scene.browser, "#jobs [data-job='mails:0/0']"
    scene.open(QUEUE)
    browser.see("#diagnosis[data-cause=held-by-key]", "1 dead job")
    check_the_layout(scene)
    follow(scene, "#show-jobs")
    key_and_error = "ann\nLast error: exit code 1: mailbox is full"
    expect("the blocking key", browser.texts(f"{stuck} .key"), [key_and_error])
    expect("its attempts and blocked jobs", browser.texts(f"{stuck} .num"), ["1", "2"])
    check_the_layout(scene)
    follow(scene, f"{stuck} .retry")
    browser.see("#done", "is ready now")
    scene.cluster.run("work", "mailers", "--count", "1", "--", "sh", "-c", FAILING)
    follow(scene, "#tab-jobs")
    expect("the attempts after the retry", browser.texts(f"{stuck} .num"), ["2", "2"])
    follow(scene, f"{stuck} .skip-job")
    check_the_layout(scene)
    follow(scene, "#confirm")
    browser.see("#done", "is skipped")
    expect("the mails of the freed key", work(scene, 2), ["invoice", "reminder"])


def redrive_letters(scene: Scene) -> None:
    browser = scene.browser
    follow(scene, "#show-letters")
    expect("the keys of the letters", browser.texts("#letters .key"), ["ann", "bob"])
    expect("the values of the letters", browser.texts("#letters .value"), ["welcome", "spam"])
    browser.fill("#letter-reason", "No such user")
    follow(scene, "#list-letters")
    expect("the letters with this reason", browser.texts("#letters .value"), ["spam"])
    browser.see("#redrive-listed", "1 listed letter")
    check_the_layout(scene)
    browser.fill("#letter-reason", "mailbox")
    is_shown = browser.evaluate("() => document.querySelector('#redrive-listed').checkVisibility()")
    expect("the earlier list can be redriven after a change of the filter", is_shown, False)
    follow(scene, "#tab-dead-letters")
    rejected = "#letters tbody tr:last-child"
    browser.see(f"{rejected} .reason", "550 <bob@example.com>: no such user")
    check_the_layout(scene)
    follow(scene, f"{rejected} .job-link")
    browser.see("#record-value", "spam")
    scene.open(f"{QUEUE}/letters")
    follow(scene, f"{rejected} .redrive")
    browser.see("#done", "Redrove 1 job")
    expect("the job of the letter", work(scene, 1), ["spam"])
    follow(scene, "#redrive-all")
    follow(scene, "#confirm")
    browser.see("#done", "Redrove 1 job from 2 letters")
    expect("the job of the other letter", work(scene, 1), ["welcome"])
    follow(scene, "#tab-overview")
    browser.see("#verdict[data-tone=good]")
    expect("the records of the topic", len(scene.cluster.json("consume", "mails")), 5)


def follow(scene: Scene, selector: str, text: str = "") -> None:
    with scene.browser.loading():
        scene.browser.click(selector, text)


def work(scene: Scene, count: int) -> list[str]:
    """Accepts jobs, and returns their values."""
    printed = scene.cluster.run("work", "mailers", "--count", str(count), "--", "xargs", "echo")
    return printed.decode().split()


def check_the_layout(scene: Scene) -> None:
    expect("the faults", faults(scene.browser) + barriers(scene.browser), [])
