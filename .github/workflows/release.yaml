# For a tag such as v0.7.0: runs CI and the gate, drafts a release with the binary and the Debian package, and pushes the image.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: write
  packages: write

jobs:
  ci:
    uses: ./.github/workflows/ci.yaml

  gate:
    uses: ./.github/workflows/gate.yaml

  release:
    needs: [ci, gate]
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@v7

      - name: Check the tag
        run: |
          version="${GITHUB_REF_NAME#v}"
          grep -qxF "version = \"$version\"" Cargo.toml || { echo "Cargo.toml has another version than $version" >&2 && exit 1; }
          echo "IMAGE=ghcr.io/${GITHUB_REPOSITORY,,}:$version" >>"$GITHUB_ENV"

      - name: Build the image, with profile-guided optimisation
        run: docker build --file deploy/Dockerfile --build-arg RAPPORT_COMMIT="$GITHUB_SHA" --tag "$IMAGE" .

      # The image's user, libraries and directories differ from those of the tests.
      - name: Run the demo in the image
        run: docker run --rm "$IMAGE" demo --customers 500 --offers 500 --http 127.0.0.1:0 --exit

      # One build serves all three, and its binary runs on Debian 12, which is older than the runner.
      - name: Package the image's binary
        run: |
          mkdir assets
          docker cp "$(docker create "$IMAGE"):/usr/local/bin/rapport" rapport
          tar --create --gzip --file "assets/rapport-$GITHUB_REF_NAME-linux-$(uname -m).tar.gz" rapport LICENSE playbooks
          deploy/debian/build ./rapport assets
          cd assets
          sha256sum rapport* >SHA256SUMS

      - name: Publish
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          docker push "$IMAGE"
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes "See CHANGELOG.md for changes and upgrade steps." assets/*
