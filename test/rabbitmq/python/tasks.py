"""A Celery task. As a program, this file schedules it until the test says stop."""

import itertools
import os
import signal
import time
from datetime import UTC, datetime, timedelta
from pathlib import Path

from celery import Celery

app = Celery("tasks", broker="amqp://" + os.environ["AMQP_ADDRESS"])
# Without these two, Celery loses tasks on RabbitMQ too.
app.conf.update(broker_transport_options={"confirm_publish": True}, task_acks_late=True)


def report(event: str, detail: object = "") -> None:
    os.write(1, f"@ celery {event} {detail}\n".encode())  # the worker redirects sys.stdout to its log


@app.task(name="remind")
def remind(number: int, due: float) -> None:
    early = due - time.time()
    if early > 0.01:
        report("wrong", f"task {number} runs {early:.2f} s early")
    report("received", number)


def schedule(number: int) -> None:
    seconds = number % 5
    due = datetime.now(UTC) + timedelta(seconds=seconds)
    if number % 2:
        remind.apply_async((number, due.timestamp()), countdown=seconds)
    else:
        remind.apply_async((number, due.timestamp()), eta=due)


def main() -> None:
    for number in itertools.count(1):
        if Path("stop").exists():
            break
        try:
            schedule(number)
            report("confirmed", number)
        except Exception as error:  # noqa: BLE001 - whatever the cause, the task is not confirmed
            report("failed", repr(error))
        time.sleep(0.05)
    report("finished")
    signal.pause()  # the test ends its applications


if __name__ == "__main__":
    main()
