/* sieve_admin.c - finds the server of a user's scripts, and logs in there with the command's account. */
#include "sieve_admin.h"

#include "names.h"
#include "tree_home.h"

static struct sieve_remote *open_at(const struct config *config, const struct services *at, struct bytes user,
                                    struct arena *a, struct fault *why)
{
	const struct client_stream_options options = imap_admin_options(config, at, SERVICE_SIEVE);
	const char *address = options.address;
	struct sieve_server *server = arena_alloc(a, sizeof(*server));
	struct sieve_remote *r;

	if (address[0] == '\0') {
		(void)fault_set(why, FAULT_LIMIT, "the server of %.*s does not serve ManageSieve; set `sieve_listen`",
		                BYTES_FMT(user));
		return NULL;
	}
	*server = (struct sieve_server){ .address = arena_str(a, bytes_of(address)),
		                         .ca_file = options.tls.ca_file,
		                         .is_plain = options.is_plain,
		                         .master = options.user,
		                         .password = arena_str(a, bytes_of(options.password)),
		                         .is_in_cluster = true };
	r = sieve_remote_open(server, user, a, why);
	/* The same account has just logged in by IMAP, so the server is changing its role, or the user is moving. */
	if (r == NULL && why->kind == FAULT_CLIENT)
		why->kind = FAULT_TRANSIENT;
	return r;
}

struct sieve_remote *sieve_admin_open(const struct config *config, const char *user, struct arena *a, struct fault *why)
{
	const struct names names = names_of(config, BYTES_NONE, true);
	struct buffer inbox = { 0 }, owner = { 0 };
	struct tree_home home = { 0 };
	struct sieve_remote *r = NULL;

	if (tree_home_root(config, user, false, &inbox, why) &&
	    tree_home_open(&home, config, buffer_bytes(&inbox), why)) {
		(void)names_owner(&names, buffer_bytes(&inbox), &owner);
		r = open_at(config, home.top != NULL ? home.top : home.at, buffer_bytes(&owner), a, why);
	}
	tree_home_close(&home);
	buffer_fini(&inbox);
	buffer_fini(&owner);
	return r;
}
