/* fe_lmtp_route.c - which server a recipient's mail goes to. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "acl.h"
#include "account_login.h"
#include "fe_lmtp.h"
#include "missing.h"
#include "names.h"
#include "policy.h"
#include "strict_accounts.h"
#include "user_name.h"

/* Whether mail can make one for USER: the backend looks closer. */
static bool may_have_inbox(struct frontend *fe, struct bytes user)
{
	const struct config *cfg = fe->config;
	struct users_key ignored;
	char server[LOCATIONS_SERVER_MAX], address[LOCATIONS_ADDRESS_MAX];
	uint64_t epoch;

	/* A server's account is in users_file, too. */
	(void)snprintf(server, sizeof(server), "%.*s", BYTES_FMT(user));
	return config_switch(cfg, "autocreate_post") &&
	       !(locations_master(fe->locations, server, SERVICE_LMTP, address, &epoch) && epoch > 0) &&
	       !auth_is_any_admin(cfg, user) && user_name_check_unreserved(cfg, user, NULL) &&
	       !auth_is_proxy(cfg, user) &&
	       (user_name_is_listed(cfg, "autocreate_users", user) || users_lookup(fe->users, user, &ignored) ||
	        account_name_has_login(cfg, user)) &&
	       strict_check_owner(cfg, user, NULL);
}

/* The scripts are on the server of USER's INBOX. If that is not PLACE, the place of the folder NAME, it takes its
 * place, and FOLDER gets NAME. */
static void prefer_server_of_scripts(struct frontend *fe, struct arena *a, struct bytes user, struct bytes name,
                                     struct place *place, struct buffer *folder)
{
	const struct names n = names_of(fe->config, BYTES_NONE, true);
	struct place home;

	if (locations_find(fe->locations, names_inbox_in(a, &n, user), a, &home) == LOCATIONS_FOUND &&
	    strcmp(home.server, place->server) != 0) {
		*place = home;
		buffer_add(folder, name);
	}
}

/* The server of the folder if anyone may post there, else that of the user's INBOX; the backend finds the mailbox
 * again. FOLDER is for prefer_server_of_scripts(); NULL: no script runs. */
static enum locations_result find_server(struct frontend *fe, struct arena *a, struct bytes address, bool in_lower_case,
                                         bool is_aliased, struct buffer *user, struct place *place,
                                         struct buffer *folder)
{
	const struct names n = names_of(fe->config, BYTES_NONE, true);
	struct buffer name = { 0 };
	enum locations_result result = LOCATIONS_NONE;

	buffer_clear(user);
	names_recipient(fe->config, &fe->mailbox_names, address, in_lower_case, user, &name);
	if (name.n > 0)
		result = locations_find(fe->locations, buffer_bytes(&name), a, place);
	if (is_aliased && user->n == 0) {
		buffer_fini(&name);
		return result;
	}
	if (result == LOCATIONS_FOUND &&
	    (!place->is_active || (acl_effective(place->acl, BYTES_LIT("anyone"), false) & ACL_POST) == 0))
		result = LOCATIONS_NONE;
	if (result == LOCATIONS_FOUND && user->n > 0 && folder != NULL)
		prefer_server_of_scripts(fe, a, buffer_bytes(user), buffer_bytes(&name), place, folder);
	if ((result == LOCATIONS_NONE || result == LOCATIONS_UNKNOWN) && user->n > 0) {
		buffer_clear(&name);
		names_inbox(&n, buffer_bytes(user), &name);
		result = locations_find(fe->locations, buffer_bytes(&name), a, place);
	}
	if (result == LOCATIONS_NONE && account_expects_inbox(fe->config, buffer_bytes(user)))
		result = LOCATIONS_FAILED;
	/* The server that would get his INBOX says whether there is to be one. */
	if (result == LOCATIONS_NONE && user->n > 0 && may_have_inbox(fe, buffer_bytes(user))) {
		bool has_server = locations_any_server(fe->locations, buffer_bytes(&name), place->server);

		place->is_active = true;
		place->location = BYTES_NONE; /* it is nowhere yet */
		/* A mistake in serverlist must not bounce his mail. */
		result = has_server ? LOCATIONS_FOUND : LOCATIONS_FAILED;
	}
	buffer_fini(&name);
	return result;
}

static enum locations_result find_place(struct frontend *fe, struct arena *a, struct bytes address, bool is_aliased,
                                        struct place *place, struct buffer *folder)
{
	struct buffer user = { 0 };
	enum locations_result result = find_server(fe, a, address, false, is_aliased, &user, place, folder);

	if ((result == LOCATIONS_NONE || result == LOCATIONS_UNKNOWN) &&
	    config_switch(fe->config, "lmtp_downcase_rcpt"))
		result = find_server(fe, a, address, true, is_aliased, &user, place, folder);
	buffer_fini(&user);
	return result;
}

static void set_route(struct fe_recipient *r, const struct place *place, const struct buffer *folder)
{
	(void)snprintf(r->server, sizeof(r->server), "%s", place->server);
	free(r->folder);
	r->folder = folder->n > 0 ? bytes_to_str(buffer_bytes(folder)) : NULL;
}

bool fe_lmtp_is_listed(struct frontend *fe, const struct fe_recipient *r)
{
	struct arena a = { 0 };
	struct place place;
	const bool is_listed = find_place(fe, &a, bytes_of(r->address), r->alias != NULL, &place, NULL) ==
	                               LOCATIONS_FOUND &&
	                       place.location.n > 0;

	arena_fini(&a);
	return is_listed;
}

void fe_lmtp_follow(struct frontend *fe, struct fe_recipient *r)
{
	struct arena a = { 0 };
	struct buffer folder = { 0 };
	struct place place;

	if (find_place(fe, &a, bytes_of(r->address), r->alias != NULL, &place, r->is_unfiltered ? NULL : &folder) ==
	            LOCATIONS_FOUND &&
	    place.is_active && place.location.n > 0)
		set_route(r, &place, &folder);
	buffer_fini(&folder);
	arena_fini(&a);
}

enum locations_result fe_lmtp_route(struct frontend *fe, struct bytes address, struct fe_recipient *r)
{
	struct arena a = { 0 };
	struct buffer folder = { 0 };
	struct place place;
	enum locations_result result = find_place(fe, &a, address, r->alias != NULL, &place, &folder);

	/* One that is only reserved is being made, or moved. */
	if (result == LOCATIONS_FOUND && !place.is_active)
		result = LOCATIONS_FAILED;
	if (result == LOCATIONS_FOUND)
		set_route(r, &place, &folder);
	buffer_fini(&folder);
	arena_fini(&a);
	return result;
}
