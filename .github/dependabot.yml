# One pull request a week for each ecosystem. Security updates come at once, and on their own.
version: 2
updates:
  - package-ecosystem: cargo
    directories: ["/", "/benches/baselines"]
    schedule:
      interval: weekly
    groups:
      compatible:
        update-types: [minor, patch]
    ignore:
      # Cargo.toml says why these are held back.
      - dependency-name: phonelib
      - dependency-name: mail-builder
        update-types: ["version-update:semver-major"]
  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: weekly
  - package-ecosystem: docker
    directory: /deploy
    schedule:
      interval: weekly
