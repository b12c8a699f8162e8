layer_sources += files(
  'attachment_kinds.c',
  'mail_rules.c',
  'mail_verdict.c',
  'message_facts.c',
  'verdict_text.c',
)
