"""An argparse parser that suggests the closest valid option for an unknown one."""
import argparse
import difflib
import re
from collections.abc import Callable
from pathlib import Path


def host_names(text):
    """The value of --hosts, in the form that `armazem serve` accepts."""
    if text != "none" and not re.fullmatch(r"[\w.-]+(,[\w.-]+)*", text, re.ASCII):
        raise argparse.ArgumentTypeError(f"'{text}' has more than host names separated by commas; leave out scheme and port")
    return "" if text == "none" else text


def between(least: int, most: int) -> Callable[[str], int]:
    def number(text: str) -> int:
        if not least <= int(text) <= most:
            raise argparse.ArgumentTypeError(f"{least} to {most}")
        return int(text)
    return number


def or_none(port):
    """The type of an option that takes such a port, or 'none', which gives 0."""
    def port_or_none(text):
        try:
            return 0 if text == "none" else port(text)
        except ValueError:
            raise argparse.ArgumentTypeError(f"'{text}' is neither a port nor 'none'") from None
    return port_or_none


def not_empty(text):
    """An unset shell variable must not mean 'all', or the current directory."""
    if not text:
        raise argparse.ArgumentTypeError("the value is empty")
    return text


def path(text):
    return Path(not_empty(text))


def one_server_as(name):
    """The type of an option that names the SQL store. One PostgreSQL server is 'single' or 'postgres'."""
    return lambda text: name if text in ("single", "postgres") else text


def add_spelling(parser, option, other):
    """Adds the name that another way to start a cluster has for this option."""
    parser.add_argument(other, dest=option.dest, type=option.type, choices=option.choices, metavar=option.metavar,
                        help=f"the same as {option.option_strings[0]}")


class Parser(argparse.ArgumentParser):
    def __init__(self, **options):
        super().__init__(allow_abbrev=False, **options)  # start.sh also searches for complete options

    def parse_known_args(self, args=None, namespace=None):
        parsed, unknown = super().parse_known_args(args, namespace)
        if unknown:
            word = unknown[0].split("=")[0]
            closest = difflib.get_close_matches(word, self._option_string_actions, n=1)
            self.error(f"unknown option '{word}'." + (f" Did you mean '{closest[0]}'?" if closest else "")
                       + " If an earlier release had it, CHANGELOG.md says what to use now.")
        return parsed, unknown
