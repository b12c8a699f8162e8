layer_sources += files(
  'backend_ready.c',
  'clients.c',
  'holds.c',
  'mailbox_tree.c',
  'member_calls.c',
  'move_gate.c',
  'recent.c',
  'routing.c',
  'server_addresses.c',
)
