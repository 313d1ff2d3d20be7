name: Bug report
description: A wrong result, lost work, or a command that fails
body:
  - type: markdown
    attributes:
      value: Please report vulnerabilities privately, as the security policy describes.
  - type: textarea
    id: happened
    attributes:
      label: What happened?
      description: The commands that you typed, on which machine, and their output. For a task, add that of `populi explain TASK`. Remove invites and secrets.
      render: console
    validations:
      required: true
  - type: textarea
    id: expected
    attributes:
      label: What did you expect?
      description: If the command gives another result without populi, show that too.
    validations:
      required: true
  - type: textarea
    id: report
    attributes:
      label: Report
      description: Run `populi doctor --report report.json` on each machine involved, read the files, and attach them here. If populi does not start, name its version and your system instead.
    validations:
      required: true
