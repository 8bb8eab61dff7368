"""A channel of pika to a RabbitMQ on this machine."""

import contextlib
from collections.abc import Iterator

import pika
from pika.adapters.blocking_connection import BlockingChannel


@contextlib.contextmanager
def channel_to(port: int, user: str, password: str, virtual_host: str = "armazem") -> Iterator[BlockingChannel]:
    credentials = pika.PlainCredentials(user, password)
    deadlines = {"socket_timeout": 20, "stack_timeout": 60, "blocked_connection_timeout": 20}
    parameters = pika.ConnectionParameters("127.0.0.1", port, virtual_host, credentials, **deadlines)
    with pika.BlockingConnection(parameters) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        yield channel


def publish(channel: BlockingChannel, body: bytes, key: str, exchange: str = "") -> None:
    """Returns when the broker has confirmed the message, which is persistent and must reach a queue."""
    channel.basic_publish(exchange, key, body, pika.BasicProperties(delivery_mode=2), mandatory=True)


def take(channel: BlockingChannel, queue: str) -> bytes | None:
    return channel.basic_get(queue, auto_ack=True)[2]
