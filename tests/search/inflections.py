"""Measures which share of inflected forms a search for their lemma finds, on treebanks of Universal Dependencies.

Each sentence is one message. The queries are a seeded sample of the lemmas of nouns, names, adjectives and verbs.
`found` counts the sentences that have a lemma only in another form. `precision` is the share of all hits that have
the lemma. Under `tests/servers/opensearch.sh run`, both engines are measured, and must agree.
docs/performance.md names the treebanks and their authors.
"""

import argparse
import os
import random
import re
import unicodedata
from collections import defaultdict
from contextlib import closing
from itertools import product
from pathlib import Path

from support.cluster import Cluster, Failure, Object, until

CONTENT_WORDS = {"NOUN", "PROPN", "ADJ", "VERB"}
BATCH = 100
# The share of forms that stemming must add. The smallest measured gain is 29.5 %, in Arabic.
MIN_GAIN = 0.25

# The numbers of sentences by lemma.
Hits = dict[str, set[int]]


def plain(text: str) -> str:
    """As people type it: in lower case, and without vowel signs and alef wasla."""
    letters = unicodedata.normalize("NFC", text).lower().replace("\u0671", "\u0627")
    return "".join(letter for letter in letters if not unicodedata.combining(letter))


class Treebank:
    def __init__(self, path: Path, queries: int) -> None:
        self.language = path.name[:2]
        self.sentences: list[str] = []
        self.expected: Hits = defaultdict(set)
        lemmas = set()
        for line in path.read_text(encoding="utf-8").splitlines():
            if line.startswith("# text = "):
                self.sentences.append(line.removeprefix("# text = "))
            elif re.match(r"\d+\t", line):
                _, _, lemma, tag, *_ = line.split("\t")
                self.expected[plain(lemma)].add(len(self.sentences) - 1)
                if tag in CONTENT_WORDS and plain(lemma).isalpha():
                    lemmas.add(plain(lemma))
        self.queries = random.Random(1).sample(sorted(lemmas), min(queries, len(lemmas)))

    def score(self, hits: Hits) -> tuple[int, float, float]:
        """The number of inflected forms, the share of them that is found, and the precision."""
        words = [set(re.findall(r"\w+", plain(sentence))) for sentence in self.sentences]
        found = [at in hits[lemma] for lemma in hits for at in self.expected[lemma] if lemma not in words[at]]
        right = [at in self.expected[lemma] for lemma in hits for at in hits[lemma]]
        return len(found), sum(found) / len(found), sum(right) / len(right)


def start(cluster: Cluster, engine: str) -> None:
    cluster.up("--brokers", 1, "--gateways", 1, "--shards", 2, *(["--no-search"] if engine == "opensearch" else []))
    if engine == "opensearch":
        url = (Path(os.environ["STENTOR_OPENSEARCH"]) / "url").read_text().strip()
        with (cluster.folder / "config/gateway-1.toml").open("a") as config:
            config.write('\n[search]\nlisten = "127.0.0.1:0"\n')
            config.write(f'[search.opensearch]\nurl = "{url}"\nindex = "{cluster.scratch.name}"\nshards = 1\n')
        cluster.restart("gateway-1")


def send(cluster: Cluster, token: str, treebank: Treebank) -> dict[str, int]:
    """Fills a conversation, and returns the numbers of the sentences by seq."""
    room = treebank.language
    cluster.run("conversation", "create", "--kind", "group", "--id", room)
    sends = [{"sender": "ann", "message": {"conversation": room, "text": text}} for text in treebank.sentences]
    numbers: dict[str, int] = {}
    for first in range(0, len(sends), BATCH):
        results = cluster.post(token, "Messages/SendBatch", {"sends": sends[first : first + BATCH]})["results"]
        numbers |= {result["seq"]: at for at, result in enumerate(results, first)}
    return numbers


def search_lemmas(cluster: Cluster, token: str, treebank: Treebank, numbers: dict[str, int]) -> Hits:
    def search(query: str) -> set[int]:
        hits: set[int] = set()
        page: Object = {"next": ""}
        while "next" in page:
            request = {"query": query, "conversation": treebank.language, "limit": 100, "after": page["next"]}
            page = cluster.post(token, "Search/Messages", request, connection)
            hits |= {numbers[hit["event"]["seq"]] for hit in page.get("hits", [])}
        return hits

    until(lambda: cluster.post(token, "Admin/GetSearchStatus", {})["state"] == "ready", 120, "the index", 0.2)
    with closing(cluster.connect()) as connection:
        until(lambda: len(search("")) == len(numbers), 120, "all sentences", 0.5)
        return {query: search(query) for query in treebank.queries}


def measure(binary: str, engine: str, treebanks: list[Treebank], settings: list[str]) -> dict[tuple[str, str], Hits]:
    """The hits by language and setting. The setting `stemming` gives the app the treebank's language."""
    results = {}
    with Cluster(binary) as cluster:
        start(cluster, engine)
        token = cluster.run("token", "--admin").strip()
        numbers = {treebank: send(cluster, token, treebank) for treebank in treebanks}
        for setting, treebank in product(settings, treebanks):
            if setting == "stemming":
                cluster.run("admin", "search", "languages", treebank.language)
            hits = results[treebank.language, setting] = search_lemmas(cluster, token, treebank, numbers[treebank])
            forms, found, precision = treebank.score(hits)
            print(
                f"| {treebank.language} | {engine} | {setting} | {forms} | {found:.1%} | {precision:.1%} |", flush=True
            )
    return results


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("treebanks", type=Path, nargs="+", help="CoNLL-U files whose names begin with their language")
    parser.add_argument("--before", help="a binary without stemming, to compare with STENTOR_BIN")
    parser.add_argument("--queries", type=int, default=300, help="lemmas per treebank")
    args = parser.parse_args()
    engines = ["embedded", "opensearch"] if "STENTOR_OPENSEARCH" in os.environ else ["embedded"]
    print("| language | engine | setting | inflected forms | found | precision |\n|---|---|---|---|---|---|")
    treebanks = [Treebank(path, args.queries) for path in args.treebanks]
    runs = [measure(args.before, engine, treebanks, ["before"]) if args.before else {} for engine in engines]
    for engine, run in zip(engines, runs, strict=True):
        run.update(measure(os.environ["STENTOR_BIN"], engine, treebanks, ["default", "stemming"]))
    if different := [key for key in runs[0] if runs[0][key] != runs[-1][key]]:
        raise Failure(f"the engines have different hits in {different}")
    for treebank in treebanks:
        default, stemming = (treebank.score(runs[0][treebank.language, it])[1] for it in ("default", "stemming"))
        if stemming < default + MIN_GAIN:
            raise Failure(f"stemming finds too little in {treebank.language}")


if __name__ == "__main__":
    main()
