/* config_advice.c - nothing here stops a daemon: each may be meant so, and none can be seen from outside. */
#include "config_advice.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <sys/vfs.h>

#include "alloc.h"
#include "config_keys.h"
#include "file.h"
#include "log.h"
#include "net_address.h"
#include "policy.h"
#include "services.h"
#include "words.h"

static void advise(const struct config *c, const char *key, const char *why)
{
	const char *value = config_is_set(c, key) ? config_string(c, key) : "";

	log_event(LOG_WARNING, "config.key.doubtful", LOG_STR("key", key), LOG_STR("value", value),
	          LOG_STR("why", why));
}

static bool has(const struct config *c, const char *key)
{
	return config_string(c, key) != NULL;
}

/* Not for daemons and administrators alone. */
static bool is_for_clients(enum service service)
{
	return service != SERVICE_SYNC && service != SERVICE_ADMIN && service != SERVICE_API;
}

static bool is_for_all_addresses(const struct config *c, const char *key)
{
	struct bytes rest = bytes_of(config_is_set(c, key) ? config_string(c, key) : NULL), word;
	bool is = false;

	while (!is && words_next(&rest, &word)) {
		char *address = bytes_to_str(word);

		is = net_address_is_any(address);
		free(address);
	}
	return is;
}

/* Other daemons are told the address that the mupdate server is called from (advertised.h). */
static void advise_on_told(const struct config *c, const char *key)
{
	struct bytes server;

	if (is_for_all_addresses(c, key) && config_string(c, "advertised_host") == NULL &&
	    config_word(c, "mupdate_server", 0, &server) && net_address_is_loopback(server))
		advise(c, key,
		       "others are told a loopback address, as mupdate_server is one, and on other machines it leads nowhere: set advertised_host");
}

static void advise_mupdate(const struct config *c)
{
	const char *server, *value;
	struct bytes word;

	if (!config_word(c, "servers", 0, &word) && !config_family(c, "members-", 0, &server, &value) &&
	    !config_is_set(c, "mupdate_server"))
		log_event(LOG_WARNING, "config.key.doubtful", LOG_STR("key", "servers"), LOG_STR("value", ""),
		          LOG_STR("why", "is missing: no backend may join, and so none serves"));
}

static void advise_backend(const struct config *c)
{
	if (!has(c, "imap_listen"))
		advise(c, "imap_listen",
		       "is missing: frontends cannot reach this backend, they do not use imaps_listen");
	if (!has(c, "lmtp_listen"))
		advise(c, "lmtp_listen",
		       has(c, "lmtpsocket") ? "is missing: frontends cannot deliver mail here"
		                            : "is missing: no mail can be delivered here");
	for (size_t i = 0; i < SERVICE_COUNT; i++) {
		if (is_for_clients((enum service)i) && !service_is_tls((enum service)i))
			advise_on_told(c, service_key((enum service)i));
	}
}

static void advise_frontend(const struct config *c)
{
	bool is_open = has(c, "lmtpsocket");

	for (size_t i = 0; i < SERVICE_COUNT; i++)
		is_open = is_open ||
		          (is_for_clients((enum service)i) && config_is_set(c, service_key((enum service)i)));
	if (!is_open)
		advise(c, "imap_listen",
		       "is missing, and so are imaps_listen, lmtp_listen, pop3_listen and pop3s_listen: this frontend serves nobody");
	if (has(c, "api_listen") && !net_address_is_loopback(bytes_of(config_string(c, "api_listen"))) &&
	    !has(c, "tls_server_cert") && !auth_may_send_plain(c, false, false) &&
	    !config_switch(c, "proxy_protocol_tls") && !has(c, "trusted_proxies"))
		advise(c, "api_listen",
		       "other hosts cannot log in there without TLS: set tls_server_cert and tls_server_key");
}

/* Who reads the passwords of daemons can read everybody's mail. */
void config_advise_on_rights(const struct config *c)
{
	struct stat status;

	for (const struct config_key *k = config_keys; k->name != NULL; k++) {
		const char *path = config_key_has(k, KEY_SECRET) ? config_path_of(c, k->name) : NULL;

		if (path == NULL || stat(path, &status) != 0 || (status.st_mode & S_IROTH) == 0)
			continue;
		log_event(LOG_WARNING, "config.file.readable", LOG_STR("path", path),
		          LOG_STR("why",
		                  "it holds passwords, and every user of this machine can read it: give it mode 0600"));
		return;
	}
}

/* A member must start even if the archive's disk has failed. */
void config_advise_on_archive(const struct config *c)
{
	const char *keys = config_string(c, "archive_key_file"), *url = config_string(c, "archive_url");
	struct stat status;
	struct fault why;

	if (keys != NULL && stat(keys, &status) == 0 && (status.st_mode & S_IROTH) != 0)
		log_event(
			LOG_WARNING, "config.file.readable", LOG_STR("path", keys),
			LOG_STR("why",
		                "it holds encryption keys, and every user of this machine can read it: give it mode 0600"));
	if (url != NULL && url[0] == '/' && !file_can_make_dir(url, &why))
		advise(c, "archive_url", why.what);
}

/* A file of Cyrus's may name only mechanisms such as CRAM-MD5. */
static void advise_on_mechanisms(const struct config *c)
{
	const struct auth_means all = { true, true, true, true };
	struct buffer offered = { 0 };

	auth_mechanisms(c, &all, &offered);
	if (offered.n == 0)
		log_event(LOG_WARNING, "config.key.doubtful", LOG_STR("key", "sasl_mech_list"), LOG_STR("value", ""),
		          LOG_STR("why", "names no mechanism that Roost has: add SCRAM-SHA-256 or PLAIN"));
	buffer_fini(&offered);
}

static void advise_on_disk(const struct config *c, const char *key)
{
	struct statfs fs;
	const char *flaw = has(c, key) && statfs(config_string(c, key), &fs) == 0
	                           ? file_system_flaw((uint32_t)fs.f_type)
	                           : NULL;

	if (flaw != NULL)
		advise(c, key, flaw);
}

static void advise_on_disks(const struct config *c, enum advice_role role)
{
	const char *name, *dir;

	if (role != ADVICE_BACKEND)
		advise_on_disk(c, "configdirectory");
	for (size_t i = 0; role == ADVICE_BACKEND && config_family(c, "partition-", i, &name, &dir); i++) {
		char *key = must_printf("partition-%s", name);

		advise_on_disk(c, key);
		free(key);
	}
}

void config_advise(const struct config *c, enum advice_role role)
{
	config_advise_on_rights(c);
	advise_on_disks(c, role);
	advise_on_mechanisms(c);
	switch (role) {
	case ADVICE_MUPDATE:
		advise_mupdate(c);
		return; /* nobody is told its addresses */
	case ADVICE_BACKEND:
		config_advise_on_archive(c);
		advise_backend(c);
		break;
	case ADVICE_FRONTEND:
		advise_frontend(c);
		break;
	}
	advise_on_told(c, "admin_listen");
}
