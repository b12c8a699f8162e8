layer_sources += files(
  'cmd_rule.c',
  'cmd_rule_device.c',
  'cmd_rule_footer.c',
  'cmd_rule_list.c',
  'cmd_rule_test.c',
  'cmd_user_senders.c',
  'device_view.c',
  'rule_effects.c',
  'rule_rows.c',
)
