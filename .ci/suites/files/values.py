"""What a reader must return, in a form that is the same for all readers and has no limit of range or resolution."""

import dataclasses
import datetime
from collections.abc import Mapping

NANOS = {"s": 10**9, "ms": 10**6, "us": 10**3, "ns": 1}
DAY = 86_400 * NANOS["s"]
# The calendar repeats after 400 years, which have so many days.
CYCLE_DAYS = 146_097


@dataclasses.dataclass(frozen=True)
class Typed:
    """A value with the type that a reader gives it.

    `date` has days since 1970, `time` nanoseconds since midnight, `local` and `instant` nanoseconds since 1970, and
    `decimal(P,S)` its digits."""

    kind: str
    value: int | str

    def __repr__(self) -> str:
        return f"{self.kind} {self.value}"


@dataclasses.dataclass(frozen=True)
class Case:
    """A topic with two records. The first has these values, and the second has nulls."""

    topic: str
    values: Mapping[str, object]
    # The readers that cannot return these values from any writer's file.
    unfit_readers: tuple[str, ...] = ()
    # The field that has the values, if the record is a change event.
    within: str = ""


def decimal(precision: int, scale: int, digits: str) -> Typed:
    return Typed(f"decimal({precision},{scale})", digits)


def days(text: str) -> int:
    """The year may be negative, or have more than four digits."""
    year, month, day = map(int, text.rsplit("-", 2))
    cycles, rest = divmod(year - 2000, 400)
    return cycles * CYCLE_DAYS + (datetime.date(2000 + rest, month, day) - datetime.date(1970, 1, 1)).days


def since_midnight(text: str) -> int:
    clock, _, fraction = text.partition(".")
    hours, minutes, seconds = map(int, clock.split(":"))
    return (3600 * hours + 60 * minutes + seconds) * NANOS["s"] + int(fraction.ljust(9, "0"))


def since_1970(text: str) -> int:
    day, clock = text.split()
    return days(day) * DAY + since_midnight(clock)


def date(text: str) -> Typed:
    return Typed("date", days(text))


def time(text: str) -> Typed:
    return Typed("time", since_midnight(text))


def local(text: str) -> Typed:
    """A timestamp without a time zone."""
    return Typed("local", since_1970(text))


def instant(text: str) -> Typed:
    """A timestamp in UTC."""
    return Typed("instant", since_1970(text))
