unit_tests = {
  'imap_again': ['frontend/imap'],
  'lmtp_pool': ['frontend/lmtp'],
  'reply_outcome': ['frontend/outcomes'],
}
