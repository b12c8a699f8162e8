/* backend_login.c - puts together the secret that a daemon sends to a backend. */
#include "backend_login.h"

#include "backend_wall.h"
#include "json_get.h"
#include "naming.h"
#include "registry.h"
#include "server_key.h"
#include "ticket_store.h"

static bool find_unrestricted_daemon(void *found, struct bytes name, const json_t *record)
{
	*(bool *)found = !json_get_flag(record, NAMING_RESTRICTS_BACKENDS);
	return !*(bool *)found;
}

bool backends_take_keys(struct registry_txn *t, const struct config *c)
{
	bool has_unrestricted = false;

	if (backend_wall_is_up(t))
		return true;
	if (!config_switch(c, "restrict_backends"))
		return false;
	registry_list(t, NAMING_RECORDS, BYTES_NONE, BYTES_NONE, find_unrestricted_daemon, &has_unrestricted);
	return !has_unrestricted;
}

struct backend_login backend_login_at_cyrus(const struct config *c, const char *user)
{
	const bool has_own = config_string(c, "cyrus_account") != NULL;

	return (struct backend_login){ .account = config_string(c, has_own ? "cyrus_account" : "proxy_authname"),
		                       .password = config_string(c, has_own ? "cyrus_secret" : "proxy_password"),
		                       .user = user };
}

struct sasl_client *backend_login_begin(const struct config *c, const char *mechanism, const struct backend_login *l)
{
	struct registry_txn *t = registry_read();
	const bool uses_key = l->server != NULL && l->password != NULL && backends_take_keys(t, c);
	struct buffer secret = { 0 };
	struct sasl_client *client;

	registry_end(&t);
	if (uses_key) {
		const struct server_key key = server_key_make(l->server, l->password);

		buffer_add_str(&secret, key.text);
	} else if (l->ticket == 0) {
		buffer_add(&secret, bytes_of(l->password));
	}
	ticket_store_get(l->ticket, &secret);
	client = sasl_client_new(l->ticket != 0 ? "PLAIN" : mechanism, bytes_of(l->account), bytes_of(l->user),
	                         buffer_bytes(&secret));
	buffer_fini(&secret);
	return client;
}
