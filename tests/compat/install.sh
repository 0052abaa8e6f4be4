#!/usr/bin/env bash
# install.sh NAME VERSION FOLDER: fetches a third-party test suite or client into a new folder. tools/setup.sh calls it,
# and has copied the suite's file of tools/pins to FOLDER/pins.
set -euo pipefail
name=$1 version=$2 folder=$3
cd "$folder"

# go_module PATH: copies the module here. Its own go.sum pins its dependencies.
go_module() {
  local source
  source=$(go mod download -json "$1@v$version" | sed -n 's/^\s*"Dir": "\(.*\)",$/\1/p')
  cp -r --no-preserve=mode "${source:?}/." .
}

case $name in
  kafka-python-tests)
    python3 -m venv venv
    # pip runs the package's build backend even for a download.
    venv/bin/pip --disable-pip-version-check install --quiet --no-deps --requirement pins
    venv/bin/pip --disable-pip-version-check download --quiet --no-deps --no-build-isolation --no-binary kafka-python \
      "kafka-python==$version"
    tar --extract --strip-components=1 --file "kafka_python-$version.tar.gz"
    # The source package lacks these two. The tests need them only to start a broker of their own.
    touch test/__init__.py
    printf '%s\n' 'from unittest.mock import Mock' 'ExternalService = SpawnedService = lambda *_: Mock()' >test/service.py
    ;;
  azurite | kafkajs | kafkajs-registry | oidc-provider | platformatic-kafka)
    [ -s pins ] || { echo "install.sh: $name has no lock file; make one with tools/pin.sh" >&2; exit 1; }
    cp pins package-lock.json
    node --eval 'fs.writeFileSync("package.json", JSON.stringify(require("./package-lock.json").packages[""]))'
    npm ci --loglevel=error --ignore-scripts --no-audit --no-fund
    ;;
  franz-go)
    go_module github.com/twmb/franz-go
    go test -c -vet=off -ldflags='-s -w' -o pkg/kgo/tests ./pkg/kgo
    ;;
  franz-go-sr) go_module github.com/twmb/franz-go/pkg/sr ;;
  sarama)
    go_module github.com/IBM/sarama
    go test -c -vet=off -ldflags='-s -w' -tags functional -o tests .
    ;;
  toxiproxy) GOBIN=$PWD go install -ldflags='-s -w' "github.com/Shopify/toxiproxy/v2/cmd/server@v$version" ;;
  *) echo "install.sh: unknown name \"$name\"" >&2; exit 2 ;;
esac
