/* mail_user.c - a user's view of the stores. */
#include "mail_user.h"

struct mail_user mail_user_of(struct mail_server *server, struct client *client, struct bytes name, bool is_admin)
{
	return (struct mail_user){ .server = server, .client = client, .names = mail_names(server, name, is_admin) };
}

struct mail_user mail_absent_user(struct mail_server *server, struct bytes name)
{
	return (struct mail_user){ .server = server, .names = mail_names(server, name, false), .is_absent = true };
}

struct store_view *mail_view(const struct mail_user *u, struct fault *why)
{
	struct store_view *v = store_set_view(u->server->stores, why);

	if (v != NULL && !u->uses_owner_seen)
		store_view_as(v, &u->names);
	return v;
}

struct bytes mail_reader(const struct mail_user *u, struct bytes mailbox)
{
	return u->uses_owner_seen || names_is_owner(&u->names, mailbox, u->names.user) ? BYTES_NONE : u->names.user;
}
