"""The OpenAPI document, and a client that is generated from it."""
import json
import subprocess

from nodes import PATIENCE_S
from requirements import node_modules, program
from secure import SecureFieldTest, bearer, token

ROUND_TRIP = """
import * as api from "./client";
async function main() {
  api.defaults.baseUrl = process.argv[2];
  const refused = await api.getKey("a/b");
  api.defaults.headers = {Authorization: `Bearer ${process.argv[3]}`};
  const put = await api.putKey("a/b", {value: "Zoë", ttl: 900});
  const got = await api.getKey("a/b");
  const stale = await api.putKey("a/b", {value: "x"}, {ifMatch: '"999"'});
  await api.applyBatch({ops: [{op: "put", key: "a/n", value: "1"}]});
  const sum = await api.incrementKey("a/n", {by: 2});
  const page = await api.listKeys({prefix: "a/"});
  await api.deleteKey("a/b");
  const gone = await api.getKey("a/b");
  console.log(JSON.stringify([refused.status, got.data.value, got.data.version === put.data.version,
    stale.status, sum.data.value, page.data.items.length, gone.status]));
}
main();
"""


class OpenApi(SecureFieldTest):
    def setUp(self):
        super().setUp()
        self.one = self.secure_node()
        self.document = self.one.request("GET", "/v1/openapi.json", None, bearer(token("bob"))).body

    def test_every_operation_has_a_unique_id_and_its_errors(self):
        operations = [one for path in self.document["paths"].values() for one in path.values()]
        self.assertEqual(len({one["operationId"] for one in operations}), len(operations))
        for one in operations:
            self.assertLessEqual({"200", "400", "default"}, one["responses"].keys())
            self.assertEqual("401" in one["responses"], one.get("security") != [])

    def test_a_generated_client_makes_a_round_trip(self):
        modules = node_modules()
        (self.folder / "node_modules").symlink_to(modules)
        (self.folder / "openapi.json").write_text(json.dumps(self.document))
        (self.folder / "main.ts").write_text(ROUND_TRIP)

        def run(*command):
            return subprocess.check_output(command, cwd=self.folder, timeout=PATIENCE_S)
        run(modules / ".bin/oazapfts", "openapi.json", "client.ts")
        run(modules / ".bin/esbuild", "main.ts", "--bundle", "--platform=node", "--outfile=main.js")
        printed = run(program("node"), "main.js", f"http://{self.one.host}:18080", token("root"))
        self.assertEqual(json.loads(printed), [401, "Zoë", True, 412, 3, 2, 404])
