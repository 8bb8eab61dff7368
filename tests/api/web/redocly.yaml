# Structural rules for openapi.json, warnings as errors; test_openapi.py runs them on what the server serves.
extends: [recommended-strict]
telemetry: off
rules:
  # The description says what the server does, not under which terms it is given away.
  info-license: off
  # /swagger-ui answers with 308 alone; test_openapi.py asks for a 2xx or a 308 instead.
  operation-2xx-response: off
