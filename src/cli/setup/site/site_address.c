/* site_address.c - checks the service address, and makes the files from which each frontend's host runs keepalived.
 * Whatever depends on a host's network is found on that host, by `roost setup watch-address`. */
#include "site_address.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "file.h"
#include "host_lookup.h"
#include "ip_address.h"
#include "setup_mx.h"
#include "site_hosts.h"
#include "words.h"

#define ADDRESS_HOOK_MAX 8192

static bool can_be_service_address(const struct ip_address *a)
{
	struct bytes rest = BYTES_LIT("0.0.0.0/8 127.0.0.0/8 169.254.0.0/16 224.0.0.0/3 ::/8 fe80::/10 ff00::/8"), word;
	struct ip_network network;

	while (words_next(&rest, &word) && ip_network_parse(word, &network)) {
		if (ip_network_has(&network, a))
			return false;
	}
	return true;
}

bool site_address_set(struct setup *s, const char *value, struct fault *why)
{
	char *rest = arena_str(&s->arena, bytes_of(value)), texts[2][INET6_ADDRSTRLEN] = { "", "" };
	struct ip_address a;

	s->service_address = NULL;
	if (strcmp(value, "none") == 0)
		return true;
	for (const char *word; (word = strsep(&rest, ", \t")) != NULL;) {
		if (word[0] == '\0')
			continue;
		if (!ip_address_parse(bytes_of(word), &a))
			return fault_set(why, FAULT_CLIENT,
			                 "give an IP address without a port or a prefix length, or `none`");
		if (!can_be_service_address(&a))
			return fault_set(why, FAULT_CLIENT, "clients cannot connect to %s", word);
		if (texts[a.n == 16][0] != '\0')
			return fault_set(why, FAULT_CLIENT, "give at most one IPv4 and one IPv6 address");
		(void)inet_ntop(a.n == 16 ? AF_INET6 : AF_INET, a.bytes, texts[a.n == 16], INET6_ADDRSTRLEN);
	}
	s->service_address = arena_str(&s->arena,
	                               bytes_trim(bytes_of(arena_printf(&s->arena, "%s %s", texts[0], texts[1]))));
	return s->service_address[0] != '\0' || fault_set(why, FAULT_CLIENT, "give an IP address, or `none`");
}

static bool refuse_own_address(const char *address, const char *host, struct fault *why)
{
	return fault_set(why, FAULT_CLIENT,
	                 "%s is an address of %s; the service address must be a further one, which no host has",
	                 address, host);
}

bool site_address_check_plan(const struct setup *s, struct fault *why)
{
	if (s->service_address == NULL)
		return true;
	if (s->domain == NULL)
		return fault_set(why, FAULT_CLIENT,
		                 "a service address is only for a site that was set up with --domain");
	for (size_t i = 0; i < s->hosts.count; i++) {
		if (words_have(bytes_of(s->service_address), bytes_of(s->hosts.at[i])))
			return refuse_own_address(s->hosts.at[i], "a host", why);
		if (setup_list_has(&s->public_names, s->hosts.at[i]))
			return fault_set(why, FAULT_CLIENT,
			                 "%s is the name for clients, which gets the service address; give that host "
			                 "another name first",
			                 s->hosts.at[i]);
	}
	return s->smarthost != NULL || setup_has_mx_for_each(s) ||
	       fault_set(
		       why, FAULT_CLIENT,
		       "mail never leaves from the service address, so each frontend's host needs a name in the public "
		       "DNS, and there may be at most ten; rename the hosts, or add --smarthost");
}

/* The first service address decides which protocol keepalived uses between the hosts. */
static bool check_addresses_of_host(struct setup *s, const char *host, struct fault *why)
{
	const bool needs_ipv6 = strchr(s->service_address, '.') == NULL;
	const char *address = arena_printf(&s->arena, "%s:%d", setup_bracketed(s, host), SETUP_STATUS_PORT);
	struct host_addresses found = { .count = 1 };
	bool has_family = false;

	if (setup_is_address(host)) {
		(void)snprintf(found.text[0], sizeof(found.text[0]), "%s", host);
	} else {
		host_lookup_wait(address, NULL, NULL);
		if (!host_lookup_result(address, &found, &(struct fault){ 0 }))
			return true;
	}
	for (size_t i = 0; i < found.count; i++) {
		if (words_have(bytes_of(s->service_address), bytes_of(found.text[i])))
			return refuse_own_address(found.text[i], host, why);
		has_family |= (strchr(found.text[i], ':') != NULL) == needs_ipv6;
	}
	return has_family || !setup_list_has(&s->frontends, host) || setup_is_this_machine(s, host) ||
	       fault_set(why, FAULT_CLIENT, "%s has no IPv%d address, which keepalived needs for this service address",
	                 host, needs_ipv6 ? 6 : 4);
}

/* keepalived would remove an address that this machine has for another reason. */
static bool check_own_interfaces(struct setup *s, struct bytes addresses, struct fault *why)
{
	struct bytes installed, word;

	(void)setup_read(s, ADDRESS_SETTINGS_PATH, &installed, NULL);
	while (words_next(&addresses, &word)) {
		if (!words_have(site_address_setting(installed, "address"), word) &&
		    setup_is_this_machine(s, arena_str(&s->arena, word)))
			return refuse_own_address(arena_str(&s->arena, word), "this machine", why);
	}
	return true;
}

bool site_address_check_network(struct setup *s, struct fault *why)
{
	for (size_t i = 0; s->service_address != NULL && i < s->hosts.count; i++) {
		if (!check_addresses_of_host(s, s->hosts.at[i], why))
			return false;
	}
	return check_own_interfaces(s, bytes_of(s->service_address), why);
}

static const char *stored_hook_path(struct setup *s)
{
	return arena_printf(&s->arena, "%s/private/" ADDRESS_HOOK_FILE, s->dir);
}

static bool remove_address_file(const char *path, struct fault *why)
{
	return unlink(path) == 0 || errno == ENOENT ||
	       fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot remove", path);
}

bool site_address_store_hook(struct setup *s, const char *path, struct fault *why)
{
	struct buffer text = { 0 };
	struct bytes script;
	bool ok;

	if (path == NULL)
		return true;
	if (strcmp(path, "none") == 0)
		return remove_address_file(stored_hook_path(s), why);
	if (s->service_address == NULL)
		return fault_set(why, FAULT_CLIENT, "--service-address-hook needs an address; add --service-address");
	ok = file_read_all(path, ADDRESS_HOOK_MAX, &text, NULL, why);
	script = arena_adopt(&s->arena, &text);
	if (ok && (script.n == 0 || bytes_find(script, '\0') < script.n))
		return fault_set(why, FAULT_CLIENT, "%s is not a shell script", path);
	return ok &&
	       (setup_run(s, SETUP_ARGS("sh", "-n"), arena_str(&s->arena, script), why) != NULL ||
	        fault_context(why, "%s", path)) &&
	       file_make_dirs(arena_printf(&s->arena, "%s/private", s->dir), 0700, why) &&
	       file_replace(stored_hook_path(s), script, 0600, why);
}

bool site_address_check_host(struct setup *s, const char *from, struct fault *why)
{
	struct bytes settings;

	if (!setup_read(s, arena_printf(&s->arena, "%s/" ADDRESS_SETTINGS_FILE, from), &settings, NULL))
		return true;
	if (setup_find_program(s, "keepalived") == NULL)
		return fault_set(
			why, FAULT_OPERATOR,
			"the service address needs keepalived on %s; run `apt-get install keepalived` there, and "
			"repeat this command",
			setup_machine_name(s));
	return check_own_interfaces(s, site_address_setting(settings, "address"), why);
}

/* The settings go last, so that the next run completes one that was interrupted. */
bool site_address_retire(struct setup *s, const struct setup_folder *f, struct fault *why)
{
	if (setup_folder_find(f, ADDRESS_SETTINGS_FILE) != NULL || !setup_exists(ADDRESS_SETTINGS_PATH))
		return true;
	(void)setup_run(s, SETUP_ARGS("systemctl", "disable", "--now", "keepalived"), NULL, NULL);
	if (setup_unit_is(s, "is-active", "keepalived"))
		return fault_set(why, FAULT_OPERATOR, "keepalived does not stop; see `journalctl -u keepalived`");
	if (rename(ADDRESS_KEEPALIVED_PATH, ADDRESS_KEEPALIVED_PATH ".old") != 0 && errno != ENOENT)
		return fault_errno(why, FAULT_OPERATOR, errno, ADDRESS_KEEPALIVED_PATH ": cannot rename");
	(void)printf("keepalived: stopped and disabled, because the site has no service address\n");
	return remove_address_file(ADDRESS_DROP_IN_PATH, why) && remove_address_file(ADDRESS_HOOK_PATH, why) &&
	       setup_run(s, SETUP_ARGS("systemctl", "daemon-reload"), NULL, why) != NULL &&
	       remove_address_file(ADDRESS_SETTINGS_PATH, why);
}

bool site_address_is_planned(const struct setup *s)
{
	return s->service_address != NULL;
}

static void add_address_setting(struct buffer *to, const char *key, const struct setup_list *hosts)
{
	buffer_add_str(to, key);
	for (size_t i = 0; i < hosts->count; i++)
		buffer_addf(to, " %s", hosts->at[i]);
	buffer_add_u8(to, '\n');
}

/* Sites that share a network are unlikely to get the same number. */
static unsigned virtual_router_id(const char *domain)
{
	unsigned sum = 0;

	for (const char *p = domain; *p != '\0'; p++)
		sum = (sum * 31 + (uint8_t)*p) % 255;
	return sum + 1;
}

const char *site_address_file_text(struct setup *s, const char *name, const char *host, struct fault *why)
{
	struct buffer text = { 0 };
	struct bytes hook = BYTES_NONE;
	struct setup_list resting = { 0 };

	if (strcmp(name, ADDRESS_HOOK_FILE) == 0)
		return !setup_exists(stored_hook_path(s)) || setup_read(s, stored_hook_path(s), &hook, why)
		               ? arena_str(&s->arena, hook)
		               : NULL;
	if (strcmp(name, ADDRESS_SETTINGS_FILE) != 0)
		return setup_template(s, name, host, why);
	buffer_addf(
		&text,
		"# From `roost setup`, for the unit roost-address. A line \"interface NAME\" overrides its choice.\n"
		"address %s\nrouter-id %u\nhost %s\n",
		s->service_address, virtual_router_id(s->domain), host);
	add_address_setting(&text, "hosts", &s->hosts);
	add_address_setting(&text, "frontends", &s->frontends);
	add_address_setting(&text, "mupdates", &s->mupdates);
	for (size_t i = 0; i < s->hosts.count; i++) {
		if (host_is_in_maintenance(s, s->hosts.at[i]))
			resting.at[resting.count++] = s->hosts.at[i];
	}
	add_address_setting(&text, "maintenance", &resting);
	return arena_adopt_str(&s->arena, &text);
}

struct bytes site_address_setting(struct bytes settings, const char *key)
{
	while (settings.n > 0) {
		struct bytes line = bytes_cut(&settings, '\n'), word;

		if (words_next(&line, &word) && bytes_equal_str(word, key))
			return bytes_trim(line);
	}
	return BYTES_NONE;
}

/* A restart would drop the address. Before a start, one round shows why keepalived cannot be configured. */
bool site_address_prepare(struct setup *s, const struct site_program *p, struct fault *why)
{
	const bool is_marked = setup_unit_is_marked(s, p->unit);

	if (is_marked && setup_run(s, SETUP_ARGS("systemctl", "daemon-reload"), NULL, why) == NULL)
		return false;
	if (!setup_unit_is(s, "is-active", "roost-address"))
		return setup_run(s, SETUP_ARGS("roost", "setup", "watch-address", "--once"), NULL, why) != NULL;
	return !is_marked ||
	       (setup_unit_refresh(s, "reload-or-restart", p->unit, why) && setup_unit_unmark(s, p->unit, why));
}
