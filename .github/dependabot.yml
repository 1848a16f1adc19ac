# The clients in test and examples stay at the versions that the manual names.
version: 2
updates:
  - package-ecosystem: gomod
    directories: [/, /tools, /tools/dist]
    schedule:
      interval: monthly
    groups:
      go:
        patterns: ["*"]
  - package-ecosystem: maven
    directory: /sdk/java
    schedule:
      interval: monthly
    groups:
      java:
        patterns: ["*"]
  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
