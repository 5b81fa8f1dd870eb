#!/usr/bin/env python3
"""Checks that every relative link in the Markdown files under ROOT leads to a file and heading.

Usage: check_links.py ROOT
"""
import os
import re
import sys
from pathlib import Path

CODE_BLOCK = re.compile(r"^ *```.*?^ *```$", re.MULTILINE | re.DOTALL)
CODE_SPAN = re.compile(r"`[^`\n]*`")
HEADING = re.compile(r"^#+ (.*)$", re.MULTILINE)
LINK = re.compile(r"\]\((?!\w+:)([^)\s]+)\)")


def pages_under(root):
    for folder, subfolders, files in os.walk(root):
        # A build directory contains installed copies of the pages, and those of the test tools.
        subfolders[:] = [name for name in subfolders if not name.startswith(".") and name != "build"
                         and not Path(folder, name, "CMakeCache.txt").exists()]
        yield from (Path(folder, name) for name in files if name.endswith(".md"))


def prose_of(page):
    return CODE_BLOCK.sub("", page.read_text(encoding="utf-8"))


def anchors_of(page):
    return {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-")
            for heading in HEADING.findall(prose_of(page))}


def resolves(page, link):
    path, _, anchor = link.partition("#")
    target = page.parent / path if path else page
    return target.exists() and (not anchor or anchor in anchors_of(target))


def main():
    links = [(page, link) for page in pages_under(sys.argv[1])
             for link in LINK.findall(CODE_SPAN.sub("", prose_of(page)))]
    broken = [(page, link) for page, link in links if not resolves(page, link)]
    for page, link in broken:
        print(f"{page}: broken link {link}")
    print(f"{len(links)} links, {len(broken)} broken")
    return 1 if broken or not links else 0


if __name__ == "__main__":
    sys.exit(main())
