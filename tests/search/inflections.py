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
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

from support.cluster import Cluster, Failure, Object, until

CONTENT_WORDS = {"NOUN", "PROPN", "ADJ", "VERB"}
BATCH = 100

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


def measure(binary: str, engine: str, treebank: Treebank, stems: bool) -> Iterator[Hits]:
    """Yields the hits without languages, and with `stems` also those with the treebank's language."""
    with Cluster(binary) as cluster:
        start(cluster, engine)
        token = cluster.run("token", "--admin").strip()
        cluster.run("conversation", "create", "--kind", "group", "--id", "text")
        sends = [{"sender": "ann", "message": {"conversation": "text", "text": text}} for text in treebank.sentences]
        numbers: dict[str, int] = {}
        for first in range(0, len(sends), BATCH):
            results = cluster.post(token, "Messages/SendBatch", {"sends": sends[first : first + BATCH]})["results"]
            numbers |= {result["seq"]: at for at, result in enumerate(results, first)}

        def search(queries: list[str]) -> Hits:
            hits: Hits = {query: set() for query in queries}
            with closing(cluster.connect()) as connection:
                for query in queries:
                    page: Object = {"next": ""}
                    while "next" in page:
                        request = {"query": query, "limit": 100, "after": page["next"]}
                        page = cluster.post(token, "Search/Messages", request, connection)
                        hits[query] |= {numbers[hit["event"]["seq"]] for hit in page.get("hits", [])}
            return hits

        def search_when_indexed() -> Hits:
            until(lambda: cluster.post(token, "Admin/GetSearchStatus", {})["state"] == "ready", 120, "the index", 0.2)
            until(lambda: len(search([""])[""]) == len(sends), 120, "all sentences", 0.5)
            return search(treebank.queries)

        yield search_when_indexed()
        if stems:
            cluster.run("admin", "search", "languages", treebank.language)
            yield search_when_indexed()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("treebanks", type=Path, nargs="+", help="CoNLL-U files whose names begin with their language")
    parser.add_argument("--before", help="a binary without stemming, to compare with STENTOR_BIN")
    parser.add_argument("--queries", type=int, default=1000, help="lemmas per treebank")
    args = parser.parse_args()
    engines = ["embedded", "opensearch"] if "STENTOR_OPENSEARCH" in os.environ else ["embedded"]
    print("| language | engine | setting | inflected forms | found | precision |\n|---|---|---|---|---|---|")
    for path in args.treebanks:
        treebank, results = Treebank(path, args.queries), []
        for engine in engines:
            runs = {}
            if args.before:
                [runs["before"]] = measure(args.before, engine, treebank, False)
            runs["default"], runs["stemming"] = measure(os.environ["STENTOR_BIN"], engine, treebank, True)
            for setting, hits in runs.items():
                forms, found, precision = treebank.score(hits)
                cells = [treebank.language, engine, setting, str(forms), f"{found:.1%}", f"{precision:.1%}"]
                print(f"| {' | '.join(cells)} |", flush=True)
            if treebank.score(runs["stemming"])[1] <= max(0.5, treebank.score(runs["default"])[1]):
                raise Failure(f"stemming finds too little in {path.name}")
            results.append(runs)
        if results[0] != results[-1]:
            raise Failure(f"the engines have different hits in {path.name}")


if __name__ == "__main__":
    main()
