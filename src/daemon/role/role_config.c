/* role_config.c - what a role wants of its configuration. A check that fails does not stop the others. */
#include <stdio.h>
#include <string.h>
#include <stdlib.h>

#include "alerts.h"
#include "backup_agent.h"
#include "balancers.h"
#include "events.h"
#include "local_socket.h"
#include "login_door.h"
#include "login_oauth.h"
#include "member_socket.h"
#include "network_list.h"
#include "role.h"
#include "separation.h"
#include "setting_digests.h"
#include "trusted_proxies.h"
#include "words.h"

static void examine_needed(const struct role_class *class, const struct config *c, struct fault_list *to)
{
	struct bytes rest = bytes_of(class->needed_keys), word;
	struct fault why;
	char key[64];

	while (words_next(&rest, &word)) {
		(void)snprintf(key, sizeof(key), "%.*s", BYTES_FMT(word));
		if (config_is_set(c, key) ||
		    (class->kind == ROSTER_FRONTEND && has_login_process(c) && strcmp(key, "users_file") == 0))
			continue;
		(void)config_fault(c, key, &why, "is missing; %s needs it", class->noun);
		fault_list_add(to, &why);
	}
}

/* Addresses that cannot be read are told before anything is opened, and on SIGHUP. */
static bool check_addresses(const struct config *c, const char *key, struct fault *why)
{
	struct bytes rest = bytes_of(config_is_set(c, key) ? config_string(c, key) : NULL), word;
	char host[NET_HOST_MAX];
	unsigned port;
	bool ok = true;

	while (ok && words_next(&rest, &word)) {
		char *address = bytes_to_str(word);

		ok = net_address_split(address, host, &port, why) || config_fault(c, key, why, "%s", why->what);
		free(address);
	}
	return ok;
}

static bool check_advertised(const struct config *c, struct fault *why)
{
	const char *host = config_string(c, "advertised_host");

	return host == NULL || net_address_is_host(host) ||
	       config_fault(c, "advertised_host", why, "\"%s\" is not one host name or address, without a port", host);
}

static bool check_certificate(const struct config *c, struct fault *why)
{
	return config_is_set(c, "tls_server_cert") == config_is_set(c, "tls_server_key") ||
	       config_fault(c, "tls_server_cert", why, "goes with tls_server_key: set both or none");
}

static bool check_own_oauth(const struct config *c, struct fault *why)
{
	return has_login_process(c) || oauth_check_config(c, why);
}

static bool check_service(const struct role_service *s, const struct config *c, struct fault *why)
{
	if (!config_is_set(c, s->key))
		return true;
	if (s->is_local)
		return local_check_path(config_string(c, s->key), why) || config_fault(c, s->key, why, "%s", why->what);
	return check_addresses(c, s->key, why) &&
	       (!s->is_tls || config_is_set(c, "tls_server_cert") ||
	        config_fault(c, s->key, why, "needs tls_server_cert and tls_server_key"));
}

static void examine_services(const struct role_service *s, const struct config *c, struct fault_list *to)
{
	struct fault why;

	for (; s->key != NULL; s++) {
		if (!check_service(s, c, &why))
			fault_list_add(to, &why);
	}
}

static void examine_with(config_check_fn *const *checks, const struct config *c, struct fault_list *to)
{
	struct fault why;

	for (; *checks != NULL; checks++) {
		if (!(*checks)(c, &why))
			fault_list_add(to, &why);
	}
}

void role_examine(const struct role_class *class, const struct config *c, struct fault_list *to)
{
	static config_check_fn *const of_all[] = { check_certificate,         check_advertised,     login_service_check,
		                                   events_check_config,       alerts_check_config,  network_lists_check,
		                                   backup_agent_check_config, differing_keys_check, NULL };
	static config_check_fn *const for_people[] = { check_own_oauth, balancers_check, trusted_proxies_check,
		                                       member_socket_check_config, NULL };
	static const struct role_service inner[] = { { .key = "admin_listen" },
		                                     { .key = "sync_listen" },
		                                     { .key = "log_socket", .is_local = true },
		                                     { .key = NULL } };
	struct fault why;

	examine_needed(class, c, to);
	examine_with(class->checks, c, to);
	examine_services(class->services, c, to);
	examine_services(inner, c, to);
	examine_with(of_all, c, to);
	if (!login_door_check_config(c, class->kind == ROSTER_FRONTEND, &why))
		fault_list_add(to, &why);
	if (class->serves_people)
		examine_with(for_people, c, to);
}
