name: Report a fault
description: MetaQ does not do what its manual says, or a client does not work.
labels: [bug]
body:
  - type: markdown
    attributes:
      value: Report a security fault in private, as SECURITY.md describes. Remove secrets from all that you paste.
  - type: textarea
    id: steps
    attributes:
      label: What did you do, what did you expect, and what happened?
    validations:
      required: true
  - type: input
    id: version
    attributes:
      label: The output of `metaq version`
    validations:
      required: true
  - type: input
    id: client
    attributes:
      label: The client and its version
  - type: textarea
    id: server
    attributes:
      label: The number of nodes, the settings that you have changed, and the server's log
      render: text
