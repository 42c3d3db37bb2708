# Linters for the lines that are new or changed since release 0.5.0. vet and staticcheck read all code: see .ci/run.
version: "2"

linters:
  default: none
  enable:
    - durationcheck  # two durations are multiplied
    - errcheck       # an error is ignored without saying so
    - errorlint      # a comparison or a format loses a wrapped error
    - gochecknoinits # a function init
    - ineffassign    # a value is never read
    - lll            # a line has more than 120 columns
    - misspell
    - unconvert      # a conversion changes nothing
  settings:
    lll:
      tab-width: 4
  exclusions:
    presets: [std-error-handling] # the errors of Close, Print and the like

issues:
  new-from-rev: d097da0f
  max-issues-per-linter: 0
  max-same-issues: 0
