/* setup_privileged.c - the networks from which administrators and daemons may log in. The plan stores only the
 * operator's networks. Each run adds the hosts, so the list follows a site that grows or moves. A new site begins with
 * the address from which the operator has logged in to this host, which is usually that of their browser too. */
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "ip_address.h"
#include "setup_private.h"
#include "words.h"

bool setup_privileged_set(struct setup *s, const char *value, struct fault *why)
{
	char *rest = arena_str(&s->arena, bytes_of(value));
	struct ip_network network;
	size_t count = 0;

	s->privileged_networks = NULL;
	if (strcmp(value, "any") == 0)
		return true;
	s->privileged_networks = "";
	for (const char *word; (word = strsep(&rest, ", \t")) != NULL;) {
		if (word[0] == '\0' || strcmp(word, "hosts") == 0)
			continue;
		if (strcmp(word, "any") == 0)
			return fault_set(why, FAULT_CLIENT, "\"any\" cannot be combined with networks");
		if (!ip_network_parse(bytes_of(word), &network) && !setup_is_name(word))
			return fault_set(why, FAULT_CLIENT, "\"%.100s\" is not a host name, an IP address or a network",
			                 word);
		if (++count > SETUP_LIST_MAX)
			return fault_set(why, FAULT_LIMIT, "setup accepts at most %d networks", SETUP_LIST_MAX);
		s->privileged_networks = arena_printf(&s->arena, "%s %s", s->privileged_networks, word);
	}
	return true;
}

/* sudo and su remove the variable, but logind still knows the session. */
static bool find_operator_address(struct setup *s, struct ip_address *address_r)
{
	struct bytes text = bytes_of(getenv("SSH_CONNECTION")), first;

	if (text.n == 0)
		text = bytes_of(
			setup_run(s, SETUP_ARGS("loginctl", "show-session", "self", "--property=RemoteHost", "--value"),
		                  NULL, NULL));
	return words_next(&text, &first) && ip_address_parse(first, address_r) && !ip_address_is_loopback(address_r);
}

void setup_privileged_choose(struct setup *s, bool is_on_site)
{
	char text[INET6_ADDRSTRLEN];
	struct ip_address a;

	s->privileged_networks = "";
	if (!is_on_site || !find_operator_address(s, &a))
		return;
	/* A workstation changes the second half of its IPv6 address every day. */
	memset(a.bytes + 8, 0, 8);
	if (inet_ntop(a.n == 4 ? AF_INET : AF_INET6, a.bytes, text, sizeof(text)) != NULL)
		s->privileged_networks = arena_printf(&s->arena, " %s%s", text, a.n == 4 ? "" : "/64");
}

void setup_privileged_add_key(const struct setup *s, const char *further, struct buffer *text)
{
	if (s->privileged_networks == NULL)
		return;
	buffer_add_str(text,
	               "# Change this on all hosts with `roost setup --privileged-networks`.\nprivileged_networks:");
	for (size_t i = 0; i < s->hosts.count; i++)
		buffer_addf(text, " %s", s->hosts.at[i]);
	buffer_addf(text, "%s%s\n", s->privileged_networks, further);
}

void setup_privileged_print(const struct setup *s)
{
	if (s->privileged_networks != NULL)
		(void)printf("\nAdministrators can log in only from the cluster's hosts%s%s.\n"
		             "Elsewhere their password is answered as if it were wrong. To list your networks:\n"
		             "    roost setup --privileged-networks NETWORK,NETWORK\n",
		             s->privileged_networks[0] != '\0' ? ", and from" : "", s->privileged_networks);
	if (s->privileged_networks != NULL && s->privileged_networks[0] == '\0' && s->domain != NULL)
		(void)printf(
			"Do that before you open the console from another machine. On a frontend's own host, open\n"
			"https://localhost:" SETUP_CONSOLE_PORT "/\n");
}
