/* reload.c - two steps, each whole or not at all: first the configuration, then each of the certificates. One that is
 * refused does not keep away an administrator who was added, and a misspelt key does not keep away a renewed
 * certificate. */
#include "reload.h"

#include "conn.h"
#include "launcher.h"
#include "log.h"
#include "reload_state.h"
#include "sandbox.h"
#include "separation.h"

bool reload_open_tls(const struct config *c, struct tls_context **server_r, struct tls_context **client_r,
                     struct fault *why)
{
	const char *cert = is_login_process(c) ? NULL : config_string(c, "tls_server_cert");

	if (cert != NULL && (*server_r = tls_server_new(cert, config_string(c, "tls_server_key"),
	                                                config_string(c, "tls_login_ca_file"), why)) == NULL)
		return false;
	*client_r = tls_client_new(config_string(c, "tls_client_ca_file"), why);
	return *client_r != NULL;
}

bool reload_open_cyrus_tls(const struct config *c, struct tls_context **cyrus_r, struct fault *why)
{
	if (config_string(c, "cyrus_ca_file") == NULL)
		return true;
	*cyrus_r = tls_client_new(config_string(c, "cyrus_ca_file"), why);
	return *cyrus_r != NULL;
}

/* A certificate where there was none, or none where there was one, changes what ports and sessions are made of. */
static const char *fixed_tls(const struct reload *r, const struct config *read)
{
	bool had = r->server != NULL, has = config_string(read, "tls_server_cert") != NULL;

	return had != has ? " tls_server_cert tls_server_key tls_login_ca_file" : "";
}

void reload_process(const struct config *c)
{
	enum log_level level;

	if (log_level_of(bytes_of(config_string(c, "log_level")), &level))
		log_set_level(level);
	conn_set_patience(config_number(c, "peer_timeout_ms"), config_number(c, "client_timeout_s") * 1000);
}

static bool take(const struct reload *r, const struct config *read)
{
	struct buffer fixed = { 0 }, taken = { 0 }, left = { 0 };
	struct config *merged;
	struct fault why;
	bool ok;

	buffer_add_str(&fixed, r->fixed != NULL ? r->fixed : "");
	buffer_add_str(&fixed, fixed_tls(r, read));
	buffer_add_u8(&fixed, '\0');
	merged = config_merged(r->config, read, (const char *)fixed.p, &taken, &left);
	ok = r->check(r->arg, merged, &why) && sandbox_check_config(merged, &why);
	if (ok) {
		launcher_reload();
		config_replace(r->config, &merged);
		reload_process(r->config);
		if (taken.n > 0)
			log_event(LOG_INFO, "config.file.taken", LOG_BYTES("changed", buffer_bytes(&taken)));
		if (left.n > 0)
			log_event(LOG_WARNING, "config.file.needs_restart", LOG_BYTES("keys", buffer_bytes(&left)));
	} else {
		log_event(LOG_ERROR, "config.file.refused", LOG_FAULT(&why),
		          LOG_STR("hint", "the file is right, but the running daemon can take it only by a restart"));
		config_free(&merged);
	}
	buffer_fini(&fixed);
	buffer_fini(&taken);
	buffer_fini(&left);
	return ok;
}

void reload_config(const struct reload *r)
{
	struct fault why;
	struct config *read = config_read(config_path(r->config), &why);
	bool ok = false;

	if (read != NULL && r->check(r->arg, read, &why)) {
		ok = take(r, read);
	} else {
		log_event(LOG_ERROR, "config.file.refused", LOG_FAULT(&why));
		if (read != NULL)
			(void)sandbox_check_config(read, &why); /* it may explain a "Permission denied" */
	}
	reload_state_set(RELOAD_CONFIGURATION, ok ? NULL : config_path(r->config));
	config_free(&read);
}

bool reload_tls(const struct reload *r, struct fault *why)
{
	const struct config *c = r->config;
	struct fault other;
	bool ok = true;

	if (r->server != NULL)
		ok = tls_reload(r->server, config_string(c, "tls_server_cert"), config_string(c, "tls_server_key"),
		                config_string(c, "tls_login_ca_file"), why);
	if (r->client != NULL &&
	    !tls_reload(r->client, NULL, NULL, config_string(c, "tls_client_ca_file"), ok ? why : &other))
		ok = false;
	if (r->cyrus != NULL && !tls_reload(r->cyrus, NULL, NULL, config_string(c, "cyrus_ca_file"), ok ? why : &other))
		ok = false;
	reload_state_set(RELOAD_CERTIFICATE, ok ? NULL : why->what);
	return ok;
}
