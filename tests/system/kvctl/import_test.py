"""import and export, with files in the forms in which people save them, and with a real Redis."""
import base64
import csv
import json
import subprocess

from nodes import FieldTest, wait_until
from secure import Redis

ROWS = {"a": "Zoë, \"Z\"", "b": "two\nlines"}
OBJECTS = [{"key": key, "value": value} for key, value in ROWS.items()]
LINES = "".join(json.dumps(one, ensure_ascii=False) + "\n" for one in OBJECTS)
CSV = 'key,value\na,"Zoë, ""Z"""\nb,"two\nlines"\n'


def encoded(text):
    return base64.b64encode(text.encode()).decode()


class ImportFieldTest(FieldTest):
    def setUp(self):
        super().setUp()
        self.one = self.node().start().wait_ready()
        self.path = self.folder / "rows"

    def load(self, content, *options):
        self.one.redis("FLUSHALL")
        self.path.write_bytes(content if isinstance(content, bytes) else content.encode())
        return self.one.kvctl("import", self.path, *options, check=False)


class Files(ImportFieldTest):
    def test_every_form_gives_the_same_rows(self):
        for name, content in {
            "JSON Lines with a mark and blank lines": "\ufeff" + LINES.replace("\n", "\r\n \r\n"),
            "UTF-16": LINES.encode("utf-16"),
            "array": json.dumps(OBJECTS, indent=2),
            "indented objects": "\n".join(json.dumps(one, indent=2) for one in OBJECTS),
            "scan": json.dumps({"items": OBJECTS}),
            "etcd": json.dumps({"header": {}, "count": 2, "kvs": [
                {"key": encoded(key), "value": encoded(value), "mod_revision": 2}
                for key, value in ROWS.items()]}),
            "CSV": CSV,
            "Excel": ("\ufeff" + CSV).replace('"\n', '"\r\n').replace("key,value", "Key,VALUE"),
            "Windows-1252": CSV.encode("cp1252"),
            "semicolons": 'sep=;\nMy keys;\n;\nvalue;key;\n"Zoë, ""Z""";a;\n;;\n"two\nlines";b;',
            "Unicode text": 'key\tvalue\ra\tZoë, "Z"\rb\t"two\nlines"\r'.encode("utf-16"),
            "padded": CSV.replace("key,", "key, ").replace("a,", "a, ").replace("b,", "b, "),
        }.items():
            with self.subTest(name):
                done = self.load(content)
                self.assertEqual((done.returncode, self.one.get_all()), (0, ROWS), done.stderr)

    def test_bad_input_is_named_and_every_row_is_counted(self):
        good = '{"key":"a","value":"1"}\n'
        for content, message, counts in (
            (good + '{"key":"b","value":"2","TTL":5}\n' + good,
             ':2: unknown member "TTL"; did you mean "ttl"?', (1, 0, 2)),
            ('{"key":"b","value":"2","expires_at_ms":1900000000}', "in milliseconds", (0, 0, 1)),
            ('{"key":"b","value":"2","expires_at_ms":1000000000000}\n' + good + "{oops}",
             ":3: expected a JSON object", (1, 1, 1)),
            ("[" + good + good + "]", ":2: expected objects that are separated", (1, 0, 0)),
            ("key,value,expiry\na,1,5\n", ':1: unknown column "expiry"', (0, 0, 0)),
            ("key,value\na,1\nb,2,3\n", ":3: cell 3 has no column name", (1, 0, 1)),
            ("key,value\na,1\nb\n,2\n", ":4: the row has no key", (1, 0, 2)),
            ('key,value\na,"1\nb,2\n', ":2: a quote is never closed", (0, 0, 0)),
            ("key;value;ttl\na;1;1,5,0\n", ':2: "ttl" must be', (0, 0, 1)),
            ("a,1\nb,2\n", ':1: there is no column "key"', (0, 0, 0)),
            ("a\nb\n", "header names the columns key and value", (0, 0, 0)),
        ):
            with self.subTest(message):
                done = self.load(content, "--output", "json")
                self.assertEqual(done.returncode, 1)
                self.assertIn(message, done.stderr)
                self.assertEqual(tuple(json.loads(done.stdout).values()), counts)
                self.assertEqual(len(self.one.get_all()), counts[0])
        self.assertEqual(self.load("key,value,note\na,1,x\n", "--ignore", "note").returncode, 0)

    def test_a_key_with_an_etcd_lease_is_imported_only_on_request(self):
        dump = json.dumps({"header": {}, "kvs": [{"key": encoded("lock"), "lease": 77}]})
        self.assertIn("0 rows written, 0 skipped as expired, 1 left out", self.load(dump).stderr)
        self.load(dump, "--ignore", "lease")
        self.assertEqual(self.one.get_all(), {"lock": ""})

    def test_csv_keeps_every_byte_and_no_cell_is_a_formula(self):
        samples = [b"", b"=1+1", b"'=1", b"''@x", b"'tis", b"-5", b"\t+", b" a ", b"\xfb\xff\x00",
                   b"a\r\nb", b'"', b"007", b"a;b"]
        redis = Redis(self.one.host)
        self.addCleanup(redis.close)
        redis.pipeline(*(["SET", sample, sample] for sample in samples), ["EXPIRE", "007", 900],
                       ["SELECT", 3], ["SET", "elsewhere", 1], ["SELECT", 0])
        target = self.folder / "all.csv"
        self.assertIn("13 rows written, 1 left out", self.one.kvctl("export", target).stderr)
        with open(target, newline="", encoding="utf-8") as file:
            self.assertFalse([cell for row in csv.reader(file) for cell in row
                              if cell.startswith(tuple("=+-@\t\r"))])
        self.assertEqual(self.load(target.read_bytes()).stdout, "imported 13 entries\n")
        self.assertEqual(redis("MGET", *samples), [sample.decode("latin-1") for sample in samples])
        self.assertGreater(redis("TTL", "007"), 800)

    def test_batches_may_begin_with_a_byte_order_mark(self):
        batch = "\ufeff\n" + json.dumps({"ops": [{"op": "incr", "key": "n"}]})
        self.assertEqual(self.one.request("POST", "/v1/batch", batch.encode()).status, 200)
        for encoding in ("utf-8", "utf-16-le"):
            self.path.write_bytes(batch.encode(encoding))
            self.one.kvctl("batch", self.path)
        self.assertEqual(self.one.get("n"), "3")


class FromRedis(ImportFieldTest):
    def test_strings_are_copied_with_their_ttls_and_databases(self):
        server = subprocess.Popen(["redis-server", "--bind", self.one.host, "--port", "16379",
                                   "--save", "", "--requirepass", "p@ss", "--loglevel", "warning"])
        self.addCleanup(server.wait)
        self.addCleanup(server.kill)
        source = wait_until(lambda: Redis(self.one.host, "p@ss", port=16379), "Redis is up")
        self.addCleanup(source.close)
        source.pipeline(*(["SET", f"k{i}", i] for i in range(2000)), ["LPUSH", "queue", 1],
                        ["SET", b"\0\xff", b"\xfe", "EX", 900], ["SELECT", 5], ["SET", "five", 5])
        address = f"{self.one.host}:16379"
        for url, message in ((address, "NOAUTH"), (f":guess@{address}", "WRONGPASS"),
                             (f":guess@{self.one.host}:16378", "refused"), (":guess@", "expected")):
            refused = self.one.kvctl("import", "--from", "redis://" + url, check=False)
            self.assertIn(message, refused.stderr)
            self.assertNotIn("guess", refused.stderr)

        done = self.one.kvctl("import", "--from", f"redis://default:p%40ss@{address}")
        self.assertIn('"queue" is not a string', done.stderr)
        self.assertIn("2002 rows written, 0 skipped as expired, 1 left out", done.stderr)
        copy = Redis(self.one.host)
        self.addCleanup(copy.close)
        self.assertGreater(copy("TTL", b"\0\xff"), 800)
        self.assertEqual(
            copy.pipeline(["GET", b"\0\xff"], ["GET", "k1999"], ["TTL", "k0"], ["SELECT", 5],
                          ["GET", "five"]), ["\xfe", "1999", -1, "OK", "5"])
