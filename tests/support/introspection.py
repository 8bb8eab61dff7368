"""Reads the answers of INFO and CLIENT LIST."""

from support.resp import RespConnection


def parse_info(text: bytes) -> dict[str, str]:
    """A heading is a name with an empty value, such as "# Keyspace"."""
    return {name: value for name, _, value in (line.partition(":") for line in text.decode().split("\r\n") if line)}


def info(connection: RespConnection, *sections: str) -> dict[str, str]:
    return parse_info(connection("INFO", *sections))


def numbers_in(value: str) -> dict[str, float]:
    """Reads a value such as `keys=2,expires=0`."""
    return {name: float(number) for name, number in (pair.split("=") for pair in value.split(","))}


def key_counts(figures: dict[str, str]) -> dict[int, float]:
    return {int(name[2:]): numbers_in(value)["keys"] for name, value in figures.items() if name.startswith("db")}


def parse_clients(text: bytes) -> list[dict[str, str]]:
    return [dict(pair.split("=", 1) for pair in line.split(" ")) for line in text.decode().splitlines()]


def client_list(connection: RespConnection, *options: object) -> list[dict[str, str]]:
    return parse_clients(connection("CLIENT", "LIST", *options))


def client_info(connection: RespConnection) -> dict[str, str]:
    """It leaves out the two times, which change by themselves."""
    (line,) = parse_clients(connection("CLIENT", "INFO"))
    return {name: value for name, value in line.items() if name not in ("age", "idle")}
