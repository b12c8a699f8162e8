/* mailbox_scripts.c - the scripts are those of the mailbox's owner, if the INBOX is on this server. A shared folder may
 * name a script of its own. */
#include "mailbox_scripts.h"

#include "clock.h"
#include "filter.h"
#include "outbox_job.h"
#include "store_view.h"
#include "user_rules.h"

static struct mailbox_scripts scripts_of_shared_folder(struct backend *b, struct store_view *v, struct bytes name,
                                                       mailbox_id_t id, struct arena *a)
{
	struct bytes script;

	if (store_set_level(b->stores) < STORE_LEVEL_FOLDER_SCRIPTS)
		return (struct mailbox_scripts){};
	return (struct mailbox_scripts){ .user = bytes_of(arena_printf(a, FOLDER_USER "%.*s", BYTES_FMT(name))),
		                         .do_run = filter_folder_script(b, v, id, &script) };
}

struct mailbox_scripts mailbox_scripts_find(struct backend *b, struct store_view *v, struct bytes name, mailbox_id_t id,
                                            struct arena *a)
{
	struct rules_owner owner;
	struct buffer user = {};
	struct bytes root = name;
	mailbox_id_t inbox = id;
	struct names names;
	struct mailbox m;

	while (names_above(root).n > 0)
		root = names_above(root);
	if (!names_is_user_root(root))
		return scripts_of_shared_folder(b, v, name, id, a);
	if (root.n < name.n)
		inbox = store_view_mailbox(v, root, &m, NULL) == STORE_OK ? m.id : 0;
	if (inbox == 0 || store_set_level(b->stores) < STORE_LEVEL_SIEVE)
		return (struct mailbox_scripts){};
	names = mail_names(&b->mail, BYTES_NONE, false);
	(void)names_owner(&names, root, &user);
	owner = (struct rules_owner){ arena_copy(a, buffer_bytes(&user)), v, inbox };
	buffer_fini(&user);
	return (struct mailbox_scripts){ .user = owner.name,
		                         .do_run = scripts_apply(b, v, inbox) ||
		                                   user_rules_apply(b, &owner, (uint64_t)clock_wall_s()) };
}
