layer_sources += files(
  'advertised.c',
  'config_advice.c',
  'imap_login.c',
  'imap_peer.c',
  'instance.c',
  'mupdate_client.c',
  'mupdate_follow.c',
  'mupdate_login.c',
  'peer_link.c',
  'registry_sync.c',
  'reload.c',
  'roster.c',
)
