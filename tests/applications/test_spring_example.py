"""examples/spring-session does what its README says."""

import contextlib
import http.client
import json
import re
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import toolchains
from killing import keep_killing
from support.wait import SCALE, until

CUSTOMERS = 8


class Customer:
    def __init__(self, port):
        self.port = port
        self.cookie = ""
        self.acknowledged = []

    def request(self, method, path):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=90 * SCALE)) as connection:
            connection.request(method, path, headers={"Cookie": self.cookie})
            response = connection.getresponse()
            self.cookie = response.getheader("Set-Cookie", self.cookie).split(";")[0]
            return response.status, response.read()

    def add(self, item):
        status, _ = self.request("POST", f"/cart?item={item}")
        if status == 200:
            self.acknowledged.append(item)
        return status == 200

    def cart(self):
        status, body = self.request("GET", "/cart")
        assert status == 200, body
        return json.loads(body)


@contextlib.contextmanager
def shop(server, folder):
    """The application's port."""
    host, port = server.redis_address
    options = [f"--spring.data.redis.host={host}", f"--spring.data.redis.port={port}", "--server.port=0"]
    command = [*toolchains.spring_session_example(), *options]
    log = folder / "shop.log"
    with log.open("w") as output, subprocess.Popen(command, stdout=output, stderr=output) as process:

        def started():
            assert process.poll() is None, log.read_text()
            return re.search(r"Tomcat started on port (\d+) ", log.read_text())

        try:
            yield int(until(started, 180, "the application starts")[1])
        finally:
            process.kill()


def test_a_cart_outlives_the_application(server, tmp_path):
    with shop(server, tmp_path) as port:
        ana, rui = Customer(port), Customer(port)
        assert ana.add("coffee") and ana.add("milk") and rui.add("tea")
    with shop(server, tmp_path) as port:
        ana.port = rui.port = port
        assert (ana.cart(), rui.cart(), Customer(port).cart()) == (["coffee", "milk"], ["tea"], [])


def test_sessions_and_the_rate_limit_survive_kill_9(start_server, tmp_path):
    server = start_server("--redis-port", "0")
    customers = []
    closing_time = threading.Event()

    def keep_shopping(port):
        while not closing_time.is_set():
            customer = Customer(port)
            if all(customer.add(item) for item in ("coffee", "milk", "bread")) or customer.acknowledged:
                customers.append(customer)

    with shop(server, tmp_path) as port, ThreadPoolExecutor(CUSTOMERS) as pool:
        guesser = Customer(port)
        assert [guesser.request("POST", "/coupon?code=x")[0] for _ in range(3)] == [404] * 3
        shoppers = [pool.submit(keep_shopping, port) for _ in range(CUSTOMERS)]
        try:
            keep_killing(server, 3, lambda: len(customers))
        finally:
            closing_time.set()
        for shopper in shoppers:
            shopper.result()

        print(len(customers), "sessions")
        for customer, cart in zip(customers, pool.map(Customer.cart, customers), strict=True):
            # An item whose request failed may follow.
            assert cart[: len(customer.acknowledged)] == customer.acknowledged, customer.cookie
        assert [guesser.request("POST", "/coupon?code=OLA")[0] for _ in range(3)] == [200, 200, 429]
