/* server_key.c - derives the keys with which daemons log in at one server, and keeps them for later connections. */
#include "server_key.h"

#include <openssl/sha.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "map.h"
#include "policy.h"
#include "user_name.h"
#include "users_private.h"

#define SERVER_SALT_MARK "roost-server:"
#define MAX_DERIVED_KEYS 4096

static struct {
	pthread_mutex_t lock;
	struct map by_source; /* struct server_key, by the server's name, a NUL and the password */
} derived_keys = { .lock = PTHREAD_MUTEX_INITIALIZER };

static struct users_key salt_of_server(const char *server)
{
	struct users_key line = { .iterations = USERS_ITERATIONS,
		                  .salt = SERVER_SALT_MARK,
		                  .salt_size = strlen(SERVER_SALT_MARK) + SHA256_DIGEST_LENGTH };
	struct buffer name = { 0 };

	user_name_lower(bytes_of(server), &name);
	(void)SHA256(name.p, name.n, line.salt + strlen(SERVER_SALT_MARK));
	buffer_fini(&name);
	return line;
}

static struct server_key *derive_server_key(const char *server, const char *password)
{
	struct users_key line = salt_of_server(server);
	struct server_key *key = must_alloc(sizeof(*key));
	uint8_t client[USERS_KEY_SIZE];

	if (!users_derive(bytes_of(password), &line, client))
		abort(); /* only an allocation can fail */
	*key = (struct server_key){ SERVER_KEY_PREFIX };
	bytes_write_hex(key->text + strlen(SERVER_KEY_PREFIX), bytes_make(client, sizeof(client)));
	return key;
}

struct server_key server_key_make(const char *server, const char *password)
{
	struct buffer source = { 0 };
	struct server_key *kept, key;

	buffer_add(&source, bytes_make(server, strlen(server) + 1));
	buffer_add_str(&source, password);
	(void)pthread_mutex_lock(&derived_keys.lock);
	kept = map_get(&derived_keys.by_source, buffer_bytes(&source));
	if (kept == NULL) {
		if (derived_keys.by_source.n >= MAX_DERIVED_KEYS)
			map_fini_with(&derived_keys.by_source, free);
		kept = derive_server_key(server, password);
		(void)map_put(&derived_keys.by_source, buffer_bytes(&source), kept);
	}
	key = *kept;
	(void)pthread_mutex_unlock(&derived_keys.lock);
	buffer_fini(&source);
	return key;
}

bool server_key_matches(const struct users_key *line, struct bytes given)
{
	uint8_t client[USERS_KEY_SIZE], stored[SHA256_DIGEST_LENGTH];

	return bytes_starts(bytes_make(line->salt, line->salt_size), BYTES_LIT(SERVER_SALT_MARK)) &&
	       bytes_starts(given, BYTES_LIT(SERVER_KEY_PREFIX)) &&
	       bytes_read_hex(bytes_from(given, strlen(SERVER_KEY_PREFIX)), client, sizeof(client)) &&
	       SHA256(client, sizeof(client), stored) != NULL && users_key_has_stored(line, stored);
}

bool server_file_is_required(const struct config *c)
{
	return config_switch(c, "restrict_backends") && config_is_set(c, "servername") &&
	       !config_is_set(c, "login_socket") && !config_is_set(c, "mupdate_listen");
}

static bool server_line_is_for(const struct users_key *line, const char *server)
{
	const struct users_key expected = salt_of_server(server);

	return line->iterations == expected.iterations &&
	       bytes_equal(bytes_make(line->salt, line->salt_size), bytes_make(expected.salt, expected.salt_size));
}

/* A file that cannot be read or parsed is reported when it is opened. */
static bool check_server_file(const struct config *c, const char *path, struct fault *why)
{
	struct buffer text = { 0 };
	struct users_line line;
	struct fault ignored;
	bool ok = true;

	(void)users_copy_others(path, BYTES_NONE, &text, &(bool){ false }, &ignored);
	for (struct bytes rest = buffer_bytes(&text); ok && rest.n > 0;) {
		if (users_line_parse(bytes_cut(&rest, '\n'), &line, &ignored) && line.name.n > 0 &&
		    !server_line_is_for(&line.key, config_string(c, "servername")))
			ok = config_fault(
				c, "restrict_backends", why,
				"the line of %.*s in %s was not made for the servername %s; correct that name, remove the line, or set the password again with `roost user passwd -C %s`",
				BYTES_FMT(line.name), path, config_string(c, "servername"), config_path(c));
	}
	buffer_fini(&text);
	return ok;
}

/* The backend has the password of the account that KEY names, and other servers list the same accounts as this one. */
static bool check_own_account(const struct config *c, const char *key, struct fault *why)
{
	const struct bytes name = bytes_of(config_string(c, key));

	return name.n == 0 || !(auth_is_any_admin(c, name) || auth_is_proxy(c, name) || auth_needs_tickets(c, name)) ||
	       config_fault(
		       c, key, why,
		       "with restrict_backends, this account must not be in admins, proxyservers or frontend_accounts");
}

bool server_key_check_config(const struct config *c, struct fault *why)
{
	if (!server_file_is_required(c))
		return true;
	if (!auth_takes_passwords(c, true))
		return config_fault(c, "restrict_backends", why, "needs PLAIN in sasl_mech_list");
	if (auth_may_link(c, false, false) && !auth_may_send_plain(c, false, false))
		return config_fault(c, "restrict_backends", why, "cannot be used with allowplaintext_daemons");
	return check_own_account(c, "mupdate_authname", why) &&
	       (!config_is_set(c, "proxy_password") || check_own_account(c, "proxy_authname", why)) &&
	       (!config_is_set(c, "users_file") || check_server_file(c, config_string(c, "users_file"), why));
}

static bool derive_server_line(const char *server, struct bytes password, struct users_key *line_r, struct fault *why)
{
	*line_r = salt_of_server(server);
	return users_check_password(password, why) &&
	       (users_derive(password, line_r, NULL) || fault_set(why, FAULT_OPERATOR, "cannot derive the keys"));
}

bool server_file_set_password(const char *path, const char *server, struct bytes name, struct bytes password,
                              struct fault *why)
{
	struct users_key line;

	return derive_server_line(server, password, &line, why) && users_set_key(path, name, &line, why);
}

bool server_file_add_line(struct buffer *to, const char *server, struct bytes name, struct bytes password,
                          struct bytes second, struct fault *why)
{
	struct users_key line;

	if (!derive_server_line(server, password, &line, why))
		return false;
	if (second.n > 0 && !users_key_add_second(&line, second, why))
		return false;
	users_line_write(to, name, &line);
	return true;
}
