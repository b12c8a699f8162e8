layer_sources += files(
  'app_password.c',
  'credential.c',
  'jwks.c',
  'jwt.c',
  'oauth_message.c',
  'password_hash.c',
  'policy.c',
  'sasl_client.c',
  'sasl_name.c',
  'sasl_oauth.c',
  'sasl_scram.c',
  'sasl_server.c',
  'secret_digest.c',
  'url_token.c',
  'users.c',
  'users_file.c',
)
layer_deps = [dep_gsasl, dep_ssl, dep_jansson, dep_crypt, dep_argon2]
