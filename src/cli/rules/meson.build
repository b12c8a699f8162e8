layer_sources += files(
  'cmd_rule_device.c',
  'device_view.c',
)
