"""Reads tables with DuckDB and Spark."""

import json
import subprocess

from testlib import tables, wheels
from testlib.column_cases import TopicColumnsTestCase
from testlib.common import ROOT

DUCKDB = """
import duckdb, json, sys
db = duckdb.connect(config={"autoinstall_known_extensions": False})
for path in sys.argv[2:]:
    db.load_extension(path)
db.sql("ATTACH '' AS lake (TYPE iceberg, ENDPOINT 'URL/iceberg', AUTHORIZATION_TYPE 'none')")
print(json.dumps(db.sql(sys.argv[1]).fetchall()))
"""
OPEN_PACKAGES = ["java.lang", "java.lang.invoke", "java.lang.reflect", "java.io", "java.net", "java.nio", "java.util"]
SPARK_SETTINGS = {
    "spark.ui.enabled": "false",
    "spark.driver.host": "127.0.0.1",
    "spark.driver.bindAddress": "127.0.0.1",
    "spark.sql.shuffle.partitions": "1",
    "spark.sql.session.timeZone": "UTC",
    "spark.sql.extensions": "org.apache.iceberg.spark.extensions.IcebergSparkSessionExtensions",
}


def duckdb(gateway, query):
    script = DUCKDB.replace("URL", gateway.http_url)
    extensions = [wheels.installed(f"duckdb-extension-{name}") for name in ("httpfs", "avro", "iceberg")]
    files = [next(folder.glob("lib/**/*.duckdb_extension")) for folder in extensions]
    command = [extensions[-1] / "bin/python", "-c", script, query, *files]
    result = subprocess.run(command, capture_output=True, text=True, timeout=600)
    assert result.returncode == 0, result.stderr
    return json.loads(result.stdout)


class SparkTestCase(TopicColumnsTestCase):
    jars = "spark"

    def start_spark(self, catalogs):
        settings = SPARK_SETTINGS | {"spark.sql.warehouse.dir": self.tmp / "warehouse"}
        for name, properties in catalogs.items():
            settings[f"spark.sql.catalog.{name}"] = "org.apache.iceberg.spark.SparkCatalog"
            properties |= {"type": "rest", "cache-enabled": "false"}
            settings |= {f"spark.sql.catalog.{name}.{key}": value for key, value in properties.items()}
        opens = [f"--add-opens=java.base/{package}=ALL-UNNAMED" for package in OPEN_PACKAGES]
        command = [
            *tables.java_21(),
            *opens,
            "-cp",
            f"{wheels.installed(self.jars)}/*",
            ROOT / "tests/tables/spark/SparkShell.java",
        ]
        command += [f"{name}={value}" for name, value in settings.items()]
        self.spark_log = self.tmp / "spark.log"
        pipes = {
            "stdin": subprocess.PIPE,
            "stdout": subprocess.PIPE,
            "stderr": self.enterContext(self.spark_log.open("w")),
        }
        environment = self.env | {"SPARK_LOCAL_IP": "127.0.0.1"}
        self.spark = self.enterContext(subprocess.Popen(command, text=True, cwd=self.tmp, env=environment, **pipes))

    def sql(self, statement):
        print(statement, file=self.spark.stdin, flush=True)
        for line in self.spark.stdout:
            if line.startswith("ROWS "):
                return [list(row.values()) for row in json.loads(line[5:])]
        log = [line for line in self.spark_log.read_text().splitlines() if "\tat " not in line]
        self.fail("\n".join([statement, *log[-30:]]))
