/* frontend_sources.c - starts the LDAP or SQL source, which needs the list of mailboxes to create accounts. */
#include "fe_accounts_part.h"
#include "fe_part.h"
#include "source_driver.h"
#include "sources_host.h"

/* The caller frees the result. */
static struct buffer inbox_of_source_user(const struct frontend *fe, struct bytes user)
{
	struct names names = names_of(fe->config, user, false);
	struct buffer stored = { 0 }, inbox = { 0 };

	names.source = &fe->mailbox_names;
	names_stored_user(&names, user, &stored);
	names_inbox(&names, buffer_bytes(&stored), &inbox);
	buffer_fini(&stored);
	return inbox;
}

static enum source_inbox find_source_inbox(void *arg, struct bytes user)
{
	struct frontend *fe = arg;
	struct buffer inbox = inbox_of_source_user(fe, user);
	struct arena a = { 0 };
	struct place place;
	const enum locations_result result = locations_is_ready(fe->locations)
	                                             ? locations_find(fe->locations, buffer_bytes(&inbox), &a, &place)
	                                             : LOCATIONS_UNKNOWN;

	arena_fini(&a);
	buffer_fini(&inbox);
	if (result == LOCATIONS_FOUND)
		return place.is_active ? SOURCE_INBOX_EXISTS : SOURCE_INBOX_RESERVED;
	return result == LOCATIONS_NONE ? SOURCE_INBOX_MISSING : SOURCE_INBOX_UNKNOWN;
}

static bool choose_source_server(void *arg, struct bytes user, struct buffer *to)
{
	struct frontend *fe = arg;
	struct buffer inbox = inbox_of_source_user(fe, user);
	char server[LOCATIONS_SERVER_MAX];
	const bool found = locations_any_server(fe->locations, buffer_bytes(&inbox), server);

	if (found)
		buffer_add_str(to, server);
	buffer_fini(&inbox);
	return found;
}

static bool open_sources(struct frontend *fe, struct fault *why)
{
	const struct sources_host host = { fe->config, fe->users, find_source_inbox, choose_source_server, fe };

	return sources_open(&host, why);
}

static void close_sources(struct frontend *fe)
{
	sources_close();
}

const struct fe_part fe_sources_part = {
	.processes = FE_IN_BOTH,
	FE_NEEDS(&fe_names_part),
	FE_CHECKS(source_check_config),
	.begin = open_sources,
	.close = close_sources,
};
