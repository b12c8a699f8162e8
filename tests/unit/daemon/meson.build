unit_tests = {
  'advertised': ['peer'],
  'lmtp_turn': ['session'],
  'peer_link': ['peer'],
  'roster': ['peer'],
}
