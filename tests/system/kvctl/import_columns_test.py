"""import, with files that other programs wrote and that are not in the format of an export."""
import json
import os
import subprocess

from import_test import ImportFieldTest, encoded
from nodes import BUILD, PATIENCE_S, SANITIZED

CITIES = "code;city;note\nSE;Malmö;007\nCL;Arica;\"a \"\"b\"\"\"\n"


class Columns(ImportFieldTest):
    def check(self, content, options, rows, message=""):
        with self.subTest(content=content[:80], options=options):
            done = self.load(content, *options.split())
            self.assertEqual((done.returncode, self.one.get_all()), (0, rows), done.stderr)
            self.assertIn(message, done.stderr)

    def refuse(self, content, options, message, code=1):
        with self.subTest(content=content[:80], options=options):
            done = self.load(content, *options.split())
            self.assertEqual((done.returncode, self.one.get_all()), (code, {}), done.stderr)
            self.assertIn(message, done.stderr)

    def ttl_of(self, content, *options):
        done = self.load(content, *options)
        self.assertEqual(done.returncode, 0, done.stderr)
        return int(self.one.redis("TTL", "a").lstrip(":")), done.stderr

    def test_an_ambiguous_ttl_is_named(self):
        for header, cell in (("key;value;ttl", "86.400"), ("key\tvalue\tttl", "86.400"),
                             ("key;value;ttl", "86,400"), ("key,value,ttl", '"86,400"'),
                             ("key;value;ttl", "86.400 s")):
            self.refuse(f"{header}\na{header[3]}1{header[3]}{cell}\n", "", ':2: "ttl" is ambiguous')
        ttl, warning = self.ttl_of("key,value,ttl\na,1,864.000\n")
        self.assertLessEqual(ttl, 864)
        self.assertIn("is ambiguous", warning)
        self.assertIn("30 years", self.ttl_of("key,value,ttl\na,1,1900000000\n")[1])
        self.assertIn("year 5000", self.ttl_of("key,value,expires_at_ms\na,1,1900000000000000")[1])
        self.refuse("key;value;ttl\na;1;86.4\n", "--decimal-mark comma", '"ttl" must be')
        self.refuse("key;value;expires_at_ms\na;1;4,1E+12\n", "", "in milliseconds")

    def test_a_ttl_is_read_in_every_locale(self):
        for cell, mark, seconds in (
            ("86.400", "comma", 86400), ("86,400", "point", 86400), ("864.000", "point", 864),
            ("1.209.600", "", 1209600), ("86\u00a0400", "", 86400), ("86'400", "", 86400),
            ("86400,0", "", 86400), ("86400.000", "", 86400), ("86.400,5", "", 86400),
            ("1,5h", "", 5400), ("1h30m", "", 5400), (" 900 ", "", 900), ("1e+05", "", 100_000),
            ("8,64E+04", "", 86400),
        ):
            with self.subTest(cell):
                options = ["--decimal-mark", mark] if mark else []
                ttl, _ = self.ttl_of(f"key;value;ttl\na;1;{cell}\n", *options)
                self.assertAlmostEqual(ttl, seconds, delta=PATIENCE_S)
        self.assertGreater(self.ttl_of("key,value,expires_at_ms\na,1,4100000000000.0")[0], 1e6)

    def test_json_values_and_numeric_keys_keep_their_digits(self):
        self.check('{"key":7,"value":1.10}\n{"value": {"a": [1e3, "x, y}"], "b": null},\n'
                   '"key":123456789012345678901}\n{"key":"t","value":true}', "",
                   {"7": "1.10", "t": "true",
                    "123456789012345678901": '{"a":[1e3,"x, y}"],"b":null}'})
        self.refuse('{"key":"a","value":null}', "", '"value" must be present')
        self.refuse('{"key":[1],"value":1}', "", '"key" must be a string or a number')
        self.refuse('{"key":"a","key":"b","value":"1"}', "", "a member appears twice")

    def test_an_unnamed_first_column(self):
        self.check(",key,value\n0,a,1\n", "", {"a": "1"}, "row numbers")
        self.check("Unnamed: 0,key,value\n0,a,1\n", "", {"a": "1"})
        self.check(",key,n\n0,a,1\n", "--row-as-json", {"a": '{"key":"a","n":"1"}'})
        self.refuse(",key,value\nx,a,1\n", "", "--ignore unnamed")
        self.check(",key,value\nx,a,1\n", "--ignore unnamed", {"a": "1"})
        self.check(",value\nx,1\n", "--key-column unnamed", {"x": "1"})

    def test_options_choose_the_columns(self):
        self.refuse(CITIES, "", ':1: there is no column "key"; found "code", "city", "note"')
        self.refuse(CITIES, "--key-column code", "--value-column NAME or --row-as-json")
        self.refuse(CITIES, "--key-column code --row-as-json --ttl-column x", 'no column "x"')
        self.refuse(CITIES, "--value-column city --row-as-json", "exclude each other", 64)
        self.check(CITIES, "--key-column Code --value-column city", {"SE": "Malmö", "CL": "Arica"},
                   '"note" is not imported')
        self.check(CITIES.encode("cp1252"), "--key-column code --row-as-json",
                   {"SE": '{"code":"SE","city":"Malmö","note":"007"}',
                    "CL": '{"code":"CL","city":"Arica","note":"a \\"b\\""}'})
        order = '{"items": [{"id": 1}], "id": 5, "price": 19.90, "pin": 1}'
        for content in (order, f"[{order}]", f'{{"items": [{order}]}}'):
            self.check(content, "--key-column id --row-as-json --ignore pin",
                       {"5": '{"items":[{"id":1}],"id":5,"price":19.90}'})
        self.check(order, "--key-column id --value-column items", {"5": '[{"id":1}]'})

    def test_an_ignored_name_that_never_appears_is_reported(self):
        as_json = "--key-column id --row-as-json --ignore "
        self.refuse("id,pw\n1,x\n", as_json + "pww", '--ignore: there is no column "pww"')
        self.check("key,value\na,1\n", "--ignore pw", {"a": "1"}, 'there is no column "pw"')
        self.check('{"id":1,"pw":2}', as_json + "pww", {"1": '{"id":1,"pw":2}'}, 'no member "pww"')
        self.check('{"id":1,"Password":2}', as_json + "password", {"1": '{"id":1}'})
        self.check("id,n\n1,x\n", as_json + "id", {"1": '{"n":"x"}'})
        done = self.load('{"id":1}\n{"id":2,"pw":3}', *(as_json + "pw").split())
        self.assertEqual((done.returncode, done.stderr), (0, ""))

    def test_a_replaced_column_is_not_suggested(self):
        self.refuse("id,value,key\n1,2,3\n", "--key-column id", 'unknown column "key". To import')

    def test_a_part_of_an_etcd_dump_is_an_error(self):
        dump = json.dumps({"header": {}, "kvs": [{"key": encoded("a")}], "more": True, "count": 5})
        done = self.load(dump)
        self.assertEqual(done.returncode, 1, done.stderr)
        self.assertIn("--ignore more", done.stderr)
        self.check(dump, "--ignore more", {"a": ""})
        self.refuse('{"header":{},"count":5}', "", "--count-only")

    def test_rows_inside_another_object_get_advice(self):
        self.refuse('{"n":1,"data":[{"key":"a","value":1}]}', "", """jq -c '.["data"][]'""")
        rows = [{"n": "x" * 100}] * 50_000
        done = self.load(json.dumps({"value": rows, "key": "a"}))
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_a_stored_row_expires_only_on_request(self):
        ttl, warning = self.ttl_of("key,ttl\na,900\n", "--row-as-json")
        self.assertEqual(ttl, -1)
        self.assertIn("--ttl-column ttl", warning)
        self.assertGreater(self.ttl_of("key,s\na,900", "--row-as-json", "--ttl-column", "s")[0], 0)

    def test_a_broken_row_does_not_swallow_the_next_ones(self):
        self.refuse('key,value\na,"1\nb,"2"\n', "", ":2: text follows a closing quote")
        self.refuse('{"key":"a","value":"1"\n' + '{"key":"b","value":"2"}\n' * 5, "", "6 left out")
        self.refuse('{"header":"a","text":"1"}', "", 'there is no member "key"')
        self.refuse("key,value\na,1".encode("utf-16") + b"2", "", "not valid UTF-16")
        self.check('key,value,"last, first"\na, 1,x\n', "--value-column value", {"a": " 1"})

    def test_lines_that_are_not_rows_are_named(self):
        self.check("key,value\na,1\nkey,value\n", "", {"a": "1"}, ":3: left out: the row repeats")
        self.check("key,value,ttl\na,1\n", "", {"a": "1"}, ":2: the row has only 2 of 3 cells")
        self.refuse("key,n\n```\n", "--row-as-json", ":2: the row has only 1 of 2 cells")
        self.refuse('# keys\n{"key":"a","value":"1"}', "", ":2: JSON begins here")
        self.refuse('{"key":"a","value":NaN}', "", "syntax error before: NaN}")
        self.refuse("key;value;ttl\na;1;7.200", "", "means 7.2 with --decimal-mark point, and 7200")

    def test_utf16_is_decoded_across_reads(self):
        value = "a😀" * 50_000
        for encoding in ("utf-16-le", "utf-16-be"):
            self.check(f"\ufeffkey,value\na,{value}".encode(encoding), "", {"a": value})


class Streaming(ImportFieldTest):
    ROWS = int(os.environ.get("KVHOST_IMPORT_ROWS", 60_000))
    VALUE = "v" * (60_000_000 // ROWS)

    def peak_mib(self, *options, code=0):
        """Imports the file. GNU time is the parent, because a child inherits its parent's peak."""
        done = subprocess.run(["/usr/bin/time", "--format", "%M", BUILD / "bin/kvctl", "--endpoint",
                               self.one.endpoint, "import", self.path, *options],
                              capture_output=True, text=True, timeout=10 * PATIENCE_S)
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stderr if code else done.stdout, int(done.stderr.split()[-1]) / 1024

    def test_a_row_without_an_end_takes_no_more_memory_than_the_largest_value(self):
        self.one.stop()
        self.one.config["engine.max_value_size"] = "8MiB"
        self.one.start().wait_ready()
        self.path.write_text("key,value\na,1\n")
        least = self.peak_mib()[1]
        for start, message in (('{"data":[', "jq -c"), ('{"key":1,"value":[', "does not end"),
                               ('key,value\na,"', "a quote is not closed")):
            with self.subTest(start):
                self.path.write_text(start + "{}," * 20_000_000)
                printed, peak = self.peak_mib(code=1)
                self.assertIn(message, printed)
                if not SANITIZED:
                    self.assertLess(peak - least, 25)

    def test_memory_does_not_grow_with_the_file(self):
        row = json.dumps({"key": "%08d", "value": self.VALUE})
        pair = json.dumps({"key": "%08d", "value": encoded(self.VALUE)})
        for name, start, line, separator, end, encoding, *options in (
            ("JSON Lines", "", row, "\n", "", "utf-8"),
            ("array", "[", row, ",", "]", "utf-8"),
            ("scan", '{"items":[', row, ",", "]}", "utf-8"),
            ("etcd", '{"header":{},"kvs":[', pair, ",", '],"count":1}', "utf-8"),
            ("CSV", "key,value\n", "%08d," + self.VALUE, "\n", "", "utf-8"),
            ("UTF-16", "key,value\n", "%08d," + self.VALUE, "\n", "", "utf-16"),
            ("rows as JSON", "key,a\n", "%08d," + self.VALUE, "\n", "", "utf-8", "--row-as-json"),
        ):
            with self.subTest(name):
                peaks = []
                for count in (2, self.ROWS):
                    self.path.write_text(
                        start + separator.join(line % n for n in range(count)) + end, encoding)
                    printed, peak = self.peak_mib(*options)
                    self.assertEqual(printed, f"imported {count} entries\n")
                    peaks.append(peak)
                print(f"{name}: {peaks[0]:.0f} MiB for 2 rows, {peaks[1]:.0f} MiB for {self.ROWS}")
                # A sanitizer holds freed memory back.
                if not SANITIZED:
                    self.assertLess(peaks[1] - peaks[0], 45)
