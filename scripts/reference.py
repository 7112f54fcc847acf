"""Generates docs/reference from the proto files, the configuration templates, the reasons and a binary.

scripts/reference.sh runs it with a Python that has protoc.
"""

import argparse
import difflib
import re
import subprocess
import sys
import tempfile
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path

from google.protobuf import descriptor_pb2, descriptor_pool, message_factory
from google.protobuf.descriptor_pb2 import DescriptorProto, FieldDescriptorProto, FileDescriptorProto

ROOT = Path(__file__).resolve().parents[1]
PACKAGE = "stentor.v1"

# An option that so many commands have with the same text is described once.
COMMON_OPTION_USES = 30

METRIC_GROUPS = {
    "": "All nodes",
    "stentor_broker_": "Brokers",
    "stentor_store_": "Brokers' stores",
    "stentor_gateway_": "Gateways",
    "stentor_worker_": "Gateways and workers",
    "stentor_worker_search_": "Nodes with the search index",
    "stentor_canary_": "Canaries",
}
# A new cluster exposes all values of these labels.
FIXED_LABELS = {"cause", "kind", "pool", "queue", "result", "stage"}
# Families of `stentor_worker_` that a node exposes only after their first use. Their help is read from the source.
ON_FIRST_USE = {
    "bot_webhook_requests": ("counter", ["result"]),
    "push_attempts": ("counter", ["provider", "result"]),
    "push_skipped": ("counter", ["reason"]),
    "restarts": ("counter", ["consumer"]),
    "webhook_dead_letters": ("gauge", ["app", "webhook"]),
    "webhook_deferred": ("gauge", ["app", "webhook"]),
    "webhook_failing_conversations": ("gauge", ["app", "webhook"]),
    "webhook_pending_conversations": ("gauge", ["app", "webhook"]),
    "webhook_requests": ("counter", ["result"]),
}


class SourceError(Exception):
    """A source lacks something that its page needs."""


def run(*command: str | Path, env: dict[str, str] | None = None) -> str:
    return subprocess.run(command, cwd=ROOT, env=env, check=True, stdout=subprocess.PIPE, text=True).stdout


def prose(text: str) -> str:
    """One line of Markdown, with markup characters escaped outside code spans."""
    parts = re.split(r"(`[^`]*`)", " ".join(text.split()))
    parts[::2] = [re.sub(r"[\\<*`~]|\](?=\()", r"\\\g<0>", part) for part in parts[::2]]
    return "".join(parts)


def table(head: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    """A Markdown table, or nothing if there are no rows."""
    first, *lines = ("| " + " | ".join(cell.replace("|", r"\|") for cell in row) + " |" for row in (head, *rows))
    return "\n".join([first, "|---" * len(head) + "|", *lines]) if lines else ""


def link(text: str, heading: str, page: str = "") -> str:
    return f"[{text}]({page}#{re.sub(r'[^a-z0-9_ -]', '', heading.lower()).replace(' ', '-')})"


@cache
def descriptors() -> Sequence[FileDescriptorProto]:
    """The public proto files and their imports."""
    names = sorted(f"stentor/v1/{path.name}" for path in ROOT.glob("proto/proto/stentor/v1/*.proto"))
    with tempfile.NamedTemporaryFile() as output:
        options = ["-Iproto/proto", "--include_imports", "--include_source_info", f"-o{output.name}"]
        run(sys.executable, "-m", "grpc_tools.protoc", *options, *names)
        return descriptor_pb2.FileDescriptorSet.FromString(output.read()).file


Comments = dict[tuple[int, ...], str]
"""Comments by their path in a file's descriptor: field numbers of descriptor.proto, each with an index."""


def public_files() -> Iterator[tuple[FileDescriptorProto, Comments]]:
    for file in descriptors():
        if file.package != PACKAGE:
            continue
        lines, comments = (ROOT / "proto/proto" / file.name).read_text().split("\n"), {}
        for place in file.source_code_info.location:
            # protoc drops the comment behind a message that is written on one line.
            behind = re.match(r" *//(.*)", lines[place.span[0]][place.span[-1] :]) if len(place.span) == 3 else None
            trailing = place.trailing_comments or (behind[1] if behind else "")
            comments[tuple(place.path)] = prose(f"{place.leading_comments} {trailing}")
        yield file, comments


def type_link(full_name: str, page: str = "") -> str:
    name = full_name.removeprefix(f".{PACKAGE}.")
    return f"`{name[1:]}`" if name == full_name else link(name, name, page)


def api() -> Iterator[str]:
    pool = descriptor_pool.DescriptorPool()
    for file in descriptors():
        pool.Add(file)
    options = message_factory.GetMessageClass(pool.FindMessageTypeByName("google.protobuf.MethodOptions"))
    retry, classes = pool.FindExtensionByName(f"{PACKAGE}.retry"), pool.FindEnumTypeByName(f"{PACKAGE}.Retry")
    yield "# API methods"
    yield (
        f"A method's path is `/{PACKAGE}.SERVICE/METHOD`. The [API guide](../sdks/api.md) has examples and the\n"
        "[retry classes](../sdks/api.md#retries). A method's [refusals](errors.md) are listed with its request."
    )
    yield " · ".join(link(it.name, it.name) for file, _ in public_files() for it in file.service)
    for file, comments in public_files():
        for index, service in enumerate(file.service):
            rows = []
            for place, method in enumerate(service.method):
                declared = options.FromString(method.options.SerializeToString())
                number: int = declared.Extensions[retry]  # type: ignore[index]
                request = "stream of " * method.client_streaming + type_link(method.input_type, "types.md")
                response = "stream of " * method.server_streaming + type_link(method.output_type, "types.md")
                retry_class = f"`{classes.values_by_number[number].name}`" if number else ""
                rows.append((f"`{method.name}`", request, response, retry_class, comments[6, index, 2, place]))
            yield f"## {service.name}"
            yield comments[6, index]
            yield table(("method", "request", "response", "retry class", "description"), rows)


def field_type(member: FieldDescriptorProto, message: DescriptorProto) -> str:
    for entry in message.nested_type:
        if entry.options.map_entry and member.type_name.endswith(f".{message.name}.{entry.name}"):
            return "map of " + " to ".join(field_type(it, entry) for it in entry.field)
    scalar = FieldDescriptorProto.Type.Name(member.type).removeprefix("TYPE_").lower()
    name = type_link(member.type_name) if member.type_name else scalar
    if member.proto3_optional:
        return f"optional {name}"
    if member.HasField("oneof_index"):
        return f"{name}, one of `{message.oneof_decl[member.oneof_index].name}`"
    return f"list of {name}" if member.label == FieldDescriptorProto.LABEL_REPEATED else name


def definitions(
    scope: FileDescriptorProto | DescriptorProto, prefix: str, path: tuple[int, ...], comments: Comments
) -> Iterator[tuple[str, list[str]]]:
    """The name and the paragraphs of each message and enum in a file or a message."""
    if isinstance(scope, FileDescriptorProto):
        messages, message_field, enum_field = scope.message_type, 4, 5
    else:
        messages, message_field, enum_field = scope.nested_type, 3, 4
    for index, enum in enumerate(scope.enum_type):
        at = (*path, enum_field, index)
        values = [(f"`{it.name}`", str(it.number), comments[*at, 2, n]) for n, it in enumerate(enum.value)]
        yield prefix + enum.name, [comments[at], table(("value", "number", "description"), values)]
    for index, message in enumerate(messages):
        if message.options.map_entry:
            continue
        at = (*path, message_field, index)
        rows = [(f"`{it.name}`", field_type(it, message), comments[*at, 2, n]) for n, it in enumerate(message.field)]
        oneofs = [
            f"`{it.name}`: {text}" for n, it in enumerate(message.oneof_decl) if (text := comments.get((*at, 8, n)))
        ]
        fields = table(("field", "type", "description"), rows) or "No fields."
        yield prefix + message.name, [comments[at], fields, *oneofs]
        yield from definitions(message, f"{prefix}{message.name}.", at, comments)


def types() -> Iterator[str]:
    yield "# API types"
    yield (
        "These are the messages and enums of the [methods](api.md) and of the [frames](../internals/protocol.md).\n"
        "[JSON](../sdks/api.md#json) writes a field's name in camel case: `sendNo` for `send_no`."
    )
    for name, text in sorted(it for file, comments in public_files() for it in definitions(file, "", (), comments)):
        yield from (f"## {name}", *text)


def errors() -> Iterator[str]:
    head = (ROOT / "proto/proto/stentor/v1/api.proto").read_text().partition("\nsyntax")[0]
    listed = re.findall(r"- (\w+), (\d+):([A-Z_/\s]+)", head)
    codes = {reason: (f"`{code}`", status) for code, status, reasons in listed for reason in reasons.split()}
    block = (ROOT / "proto/src/reason.rs").read_text().partition("\nreasons! {\n")[2].partition("\n}")[0]
    rows = []
    for line in re.sub(r"(?m)^ *//.*\n", "", block).split("\n"):
        found = re.fullmatch(r' *\w+ = (\d+), "(\w+)", (true|false), "(.*)";', line)
        if not found or found[2] not in codes:
            raise SourceError(f"this is no reason with a code in the head of api.proto: {line}")
        number, reason, retryable, text = found.groups()
        rows.append((f"`{reason}`", number, *codes[reason], "yes" if retryable == "true" else "no", prose(text)))
    yield "# Refusal reasons"
    yield "Names and numbers are final. The [API guide](../sdks/api.md#errors) has the format of an error."
    yield "No node returns `TOO_MANY_REVOCATIONS`, `TOO_MANY_SUSPENSIONS` or `TOO_MANY_SIGN_OUTS`."
    yield table(("reason", "number", "gRPC code", "HTTP status", "retryable", "meaning"), rows)


@dataclass
class Command:
    name: str
    about: str
    usage: str
    options: list[tuple[str, str]]
    subcommands: list[Command]

    def walk(self) -> Iterator[Command]:
        yield self
        for subcommand in self.subcommands:
            yield from subcommand.walk()


def read_command(binary: Path, *words: str) -> Command:
    """Parses clap's help. The environment is empty, since help shows the values of variables."""
    about, _, rest = run(binary, *words, "--help", env={}).partition("Usage: ")
    usage, *sections = re.split(r"\n\n([A-Z][\w ]*):\n", rest)
    usage = usage.replace(binary.name, "stentor", 1).splitlines()[0]
    command = Command(" ".join(("stentor", *words)), about, usage, [], [])
    for title, body in zip(sections[::2], sections[1::2], strict=True):
        for entry in re.split(r"(?m)^(?= {2}\S| {6}-)", body)[1:]:
            name, text = re.split(r" {2,}|\n", entry.strip() + "\n", maxsplit=1)
            if title == "Commands":
                command.subcommands.append(read_command(binary, *words, name))
            elif name != "-h, --help":
                lines = re.sub(r"\[env: (\w+)=\]", r"[env: \1]", text).splitlines()
                command.options.append((name, "<br>".join(filter(None, map(prose, lines)))))
    return command


def commands(binary: Path) -> Iterator[str]:
    def options_table(options: Iterable[tuple[str, str]]) -> str:
        return table(("argument", "description"), ((f"`{name}`", text) for name, text in options))

    everything = list(read_command(binary).walk())
    uses = Counter(option for command in everything for option in command.options)
    common = [it for it, count in uses.items() if count >= COMMON_OPTION_USES and it[0].startswith("--")]
    yield "# Commands"
    yield "[Command line](../features/cli.md) has examples, output formats and exit codes."
    for command in everything:
        yield f"{'##' if command.name.count(' ') < 2 else '###'} {command.name}"
        yield prose(command.about)
        yield f"`Usage: {command.usage}`"
        yield options_table(it for it in command.options if it not in common)
        if shared := [f"`{it[0].split()[0]}`" for it in common if it in command.options]:
            yield f"{link('Common options', 'Common options')}: {' '.join(shared)}"
        rows = [(link(it.name.split()[-1], it.name), prose(it.about.split("\n\n")[0])) for it in command.subcommands]
        yield table(("command", "description"), rows)
    yield "## Common options"
    yield options_table(common)


@dataclass
class Section:
    comment: str = ""
    rows: dict[str, tuple[str, ...]] = field(default_factory=dict)


def read_template(role: str) -> dict[str, Section]:
    """The sections of what `stentor config print-default` prints. Of a repeated section, the first counts."""
    sections = {"": Section()}
    section, comment = sections[""], ""
    for line in (ROOT / f"cli/stentor/src/config/{role}.toml").read_text().splitlines():
        if line.startswith("# "):
            comment += line[1:]
            continue
        key, _, value = line.removeprefix("#").partition(" = ")
        if key.startswith("["):
            section = sections.setdefault(key, Section(prose(comment)))
        elif key and key not in section.rows:
            if not comment:
                raise SourceError(f"{role}.toml: `{key}` has no comment")
            text, _, default = prose(comment).partition(" Default: ")
            if text.endswith(" Required."):
                text, default = text.removesuffix(" Required."), "required"
            default = default.removesuffix(".") or ("none" if line.startswith("#") else "")
            example = "" if not default or default.strip("`") in (value, value.strip('"')) else f"`{value}`"
            section.rows[key] = (f"`{key}`", default or f"`{value}`", text, example)
        comment = ""
    return sections


def configuration() -> Iterator[str]:
    yield "# Configuration keys"
    yield (
        "`stentor config print-default broker` prints a file with these keys. A required key of an optional section\n"
        "is needed only with that section. [Configuration](../operations/configuration.md) explains the set-up."
    )
    described: dict[tuple[str, str], str] = {}
    for role in ("broker", "gateway", "worker"):
        for name, section in read_template(role).items():
            heading = f"{role.title()} `{name}`" if name else role.title()
            keys = table(("key", "default", "description", "example"), section.rows.values())
            first = described.setdefault((name, keys), heading)
            yield f"{'###' if name else '##'} {heading}"
            yield from (section.comment, keys) if first == heading else (f"See {link(first, first)}.",)


@dataclass
class Metric:
    kind: str = ""
    help: str = ""
    labels: defaultdict[str, set[str]] = field(default_factory=lambda: defaultdict(set))

    def row(self, name: str) -> tuple[str, ...]:
        suffix = {"counter": "_total", "info": "_info"}.get(self.kind, "")
        labels = [
            f"`{label}`" + (f": {', '.join(sorted(values))}" if label in FIXED_LABELS and values else "")
            for label, values in sorted(self.labels.items())
            if label != "le"
        ]
        return f"`{name}{suffix}`", self.kind, "; ".join(labels), prose(self.help.rstrip("."))


def read_metrics(binary: Path) -> dict[str, Metric]:
    """The families that a new cluster with a worker and a canary exposes, and those of ON_FIRST_USE."""
    families: dict[str, Metric] = {}
    for line in run(sys.executable, "tests/deploy/dashboard.py", binary, "--print").splitlines():
        if found := re.fullmatch(r"# HELP (\w+) (.*)", line):
            metric = families.setdefault(found[1], Metric(help=found[2]))
        elif line.startswith("# TYPE "):
            metric.kind = line.split()[-1]
        else:
            for label, value in re.findall(r'(\w+)="([^"]*)"', line):
                metric.labels[label].add(value)
    paths = run("git", "grep", "--untracked", "-l", "prometheus_client", "--", "*.rs").splitlines()
    source = "".join((ROOT / path).read_text() for path in paths)
    for name, (kind, labels) in ON_FIRST_USE.items():
        if not (found := re.search(rf'\(\s*"{name}",\s*"([^"]+)"', source)):
            raise SourceError(f"no source file registers the metric {name} with a literal help")
        families[f"stentor_worker_{name}"] = Metric(kind, found[1], defaultdict(set, {it: set() for it in labels}))
    return families


def metrics(binary: Path) -> Iterator[str]:
    groups = defaultdict(list)
    for name, metric in sorted(read_metrics(binary).items()):
        groups[max(filter(name.startswith, METRIC_GROUPS), key=len)].append(metric.row(name))
    yield "# Metrics"
    yield "Nodes serve these at `/metrics`. [Monitoring](../operations/monitoring.md#metrics) explains the labels."
    for prefix, title in METRIC_GROUPS.items():
        yield f"## {title}"
        yield table(("metric", "type", "labels", "description"), groups[prefix])


def update(name: str, paragraphs: Iterable[str], is_check: bool) -> bool:
    """Writes a page, or compares it with its file. False if it is stale."""
    path = ROOT / f"docs/reference/{name}.md"
    text = "\n\n".join(["<!-- Generated by scripts/reference.sh. Do not edit. -->", *filter(None, paragraphs)]) + "\n"
    if not is_check:
        path.parent.mkdir(exist_ok=True)
        path.write_text(text)
        return True
    old = path.read_text() if path.exists() else ""
    if old != text:
        changes = difflib.unified_diff(old.splitlines(), text.splitlines(), path.name, "generated", n=0, lineterm="")
        print(*list(changes)[:20], "run 'make reference'", sep="\n")
    return old == text


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", type=Path, required=True)
    parser.add_argument("mode", choices=("generate", "check"))
    parser.add_argument("pages", nargs="*", help="the default is all")
    args = parser.parse_args()
    pages: dict[str, Callable[[], Iterable[str]]] = {
        "api": api,
        "types": types,
        "errors": errors,
        "configuration": configuration,
        "commands": lambda: commands(args.binary),
        "metrics": lambda: metrics(args.binary),
    }
    if not pages.keys() >= set(args.pages):
        parser.error(f"the pages are {', '.join(pages)}")
    failures = 0
    for name in args.pages or pages:
        try:
            is_ok = update(name, pages[name](), args.mode == "check")
        except (SourceError, OSError, subprocess.CalledProcessError) as error:
            print(error)
            is_ok = False
        print(f"{args.mode} docs/reference/{name}.md ... {'ok' if is_ok else 'FAILED'}", flush=True)
        failures += not is_ok
    return min(failures, 1)


if __name__ == "__main__":
    sys.exit(main())
