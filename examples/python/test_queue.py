import time

from confluent_kafka import AcknowledgeType, Producer, ShareConsumer
from thalweg import Broker


def test_failed_job_is_retried_in_order(thalweg: Broker) -> None:
    thalweg.run("topic", "create", "mails")
    thalweg.run("queue", "create", "mailers", "--topic", "mails", "--ordered")

    producer = Producer({"bootstrap.servers": thalweg.bootstrap_servers})
    producer.produce("mails", key="ann", value="welcome")
    producer.produce("mails", key="ann", value="invoice")
    assert producer.flush(timeout=30) == 0

    settings = {
        "bootstrap.servers": thalweg.bootstrap_servers,
        "group.id": "mailers",
        "share.acknowledgement.mode": "explicit",
        "max.poll.records": 1,
    }
    sent: list[str] = []
    deadline = time.monotonic() + 60
    with ShareConsumer(settings) as worker:
        worker.subscribe(["mails"])
        while len(sent) < 2 and time.monotonic() < deadline:
            for job in worker.poll(timeout=1):
                assert job.error() is None
                mail = (job.value() or b"").decode()
                print(f"{mail}, attempt {job.delivery_count()}")
                if mail == "welcome" and job.delivery_count() == 1:
                    worker.acknowledge(job, AcknowledgeType.RELEASE)
                else:
                    sent.append(mail)
                    worker.acknowledge(job, AcknowledgeType.ACCEPT)

    assert sent == ["welcome", "invoice"]
