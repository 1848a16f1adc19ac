name: Ask for a feature
description: MetaQ lacks something that you need.
labels: [enhancement]
body:
  - type: textarea
    id: need
    attributes:
      label: What do you want to do?
    validations:
      required: true
  - type: textarea
    id: today
    attributes:
      label: How do you do it today, with MetaQ or with another system?
