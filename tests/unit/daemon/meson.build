unit_tests = {
  'advertised': ['peer'],
  'peer_link': ['peer'],
  'roster': ['peer'],
}
