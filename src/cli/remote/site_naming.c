/* site_naming.c - reads the rules from the registry before a command runs. */
#include "site_naming.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "directory_link.h"
#include "naming.h"
#include "registry_remote.h"
#include "user_name.h"

/* The configuration that lacks the site's rules because the directory was not reached, and the reason. */
static _Atomic(const struct config *) lacking_rules;
static struct fault lacking_why; /* FAULT_NONE: try again */

static bool is_mail_daemon(const struct config *config)
{
	return config_is_set(config, "imap_listen") || config_is_set(config, "imaps_listen") ||
	       config_is_set(config, "lmtp_listen");
}

struct inheritance {
	const struct config *config;
	bool has_changed;
};

static bool inherit_site_rules(void *arg, struct registry_txn *t, struct fault *why)
{
	struct inheritance *i = arg;
	const json_t *site = naming_of_site(t);
	json_t *before;
	struct buffer rules = { 0 };

	(void)why;
	if (site == NULL)
		return true;
	before = json_object();
	naming_write(before, i->config);
	naming_inherit(i->config, site);
	i->has_changed = naming_differs(before, i->config, NULL);
	json_decref(before);
	if (naming_differs(site, i->config, &rules))
		(void)fprintf(stderr, "warning: %s contradicts the site's naming rules (%.*s)\n",
		              config_path(i->config), BYTES_FMT(buffer_bytes(&rules)));
	buffer_fini(&rules);
	return true;
}

void site_naming_load(const struct config *config)
{
	struct inheritance i = { .config = config };

	if (is_mail_daemon(config))
		return;
	if (!directory_is_listening(config, NULL) || !registry_remote_try(config, inherit_site_rules, &i, &lacking_why))
		lacking_rules = config;
}

bool site_naming_confirm(struct fault *why)
{
	struct inheritance i = { .config = atomic_exchange(&lacking_rules, NULL) };

	if (i.config == NULL)
		return true;
	if (lacking_why.kind == FAULT_NONE && registry_remote_try(i.config, inherit_site_rules, &i, &lacking_why)) {
		if (!i.has_changed)
			return true;
		(void)fault_set(&lacking_why, FAULT_OPERATOR,
		                "the mupdate server was down when the command started; run it again");
	}
	if (why != NULL)
		*why = lacking_why;
	if (lacking_why.kind != FAULT_OPERATOR)
		lacking_why.kind = FAULT_NONE;
	lacking_rules = i.config;
	return false;
}

static bool remove_rules(void *t, struct bytes name, const json_t *record)
{
	(void)record;
	registry_remove(t, NAMING_RECORDS, name);
	return true;
}

static bool remove_rules_of_server(void *prefix, struct registry_txn *t, struct fault *why)
{
	(void)why;
	registry_list(t, NAMING_RECORDS, buffer_bytes(prefix), BYTES_NONE, remove_rules, t);
	return true;
}

void site_naming_forget_server(const struct config *config, struct bytes server)
{
	struct buffer prefix = { 0 };
	struct fault ignored;

	user_name_lower(server, &prefix);
	buffer_add_u8(&prefix, '/');
	(void)registry_remote_try(config, remove_rules_of_server, &prefix, &ignored);
	buffer_fini(&prefix);
}
