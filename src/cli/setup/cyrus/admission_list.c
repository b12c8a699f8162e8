/* admission_list.c - copies the mailbox list from Cyrus's mupdate server to the site's directory. */
#include <stdio.h>

#include "cyrus_admission.h"
#include "arena_grow.h"
#include "cluster.h"
#include "directory_link.h"
#include "location.h"

#define RECORDS_PER_CALL 1000
#define STORE_MS 60000

/* A reserved name belongs to an unfinished operation. Its backend reports the outcome with `ctl_mboxlist -m`. */
static void note_cyrus_mailbox(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	struct admission *a = arg;

	if (!is_active)
		return;
	a->mailboxes = arena_grow(a->arena, a->mailboxes, a->mailbox_count, &a->mailbox_capacity,
	                          sizeof(*a->mailboxes));
	a->mailboxes[a->mailbox_count++] = (struct cyrus_mailbox){ arena_copy(a->arena, name),
		                                                   arena_copy(a->arena, location),
		                                                   arena_copy(a->arena, acl) };
}

/* Like the backend, this uses TLS only if the server offers it. */
static struct config *config_for_cyrus_directory(const struct admission *a, struct fault *why)
{
	const char *text = arena_printf(
		a->arena,
		"mupdate_server: %s\nmupdate_authname: %s\nmupdate_password: %s\ntls_client_ca_file: %s\nallowplaintext: yes\n",
		admission_conf_value(a, "mupdate_server"), admission_conf_value(a, "mupdate_authname"),
		admission_conf_value(a, "mupdate_password"), a->ca_file);

	return config_parse(bytes_of(text), config_path(a->conf), why);
}

bool admission_read_list(struct admission *a, struct fault *why)
{
	struct config *config = config_for_cyrus_directory(a, why);
	bool is_read;

	if (config == NULL)
		return false;
	is_read = cluster_command(config, "LIST", NULL, 0, CYRUS_DIRECTORY_MS, note_cyrus_mailbox, a, why);
	directory_link_disconnect(directory_link_shared());
	config_free(&config);
	if (!is_read)
		return fault_context(why, "cannot read the mailbox list of Cyrus's mupdate server");
	for (size_t i = 0; i < a->mailbox_count; i++) {
		if (admission_add_server(a, location_of(a->mailboxes[i].location).server, why) == NULL)
			return false;
	}
	return true;
}

static bool store_cyrus_mailboxes(const struct admission *a, const struct cyrus_mailbox *first, size_t count,
                                  struct fault *why)
{
	struct arena arena = { 0 };
	struct directory_command *commands = arena_array(&arena, count, sizeof(*commands));
	struct buffer answer = { 0 };
	struct directory_call call = { .commands = commands, .count = count, .timeout_ms = STORE_MS, .text = &answer };
	bool is_stored;

	for (size_t i = 0; i < count; i++) {
		struct bytes *words = arena_array(&arena, 3, sizeof(*words));

		words[0] = first[i].name;
		words[1] = first[i].location;
		words[2] = first[i].acl;
		commands[i] = (struct directory_command){ "ACTIVATE", words, 3 };
	}
	is_stored = directory_link_call(directory_link_shared(), &call) == DIRECTORY_OK;
	if (!is_stored)
		(void)fault_set(why, FAULT_TRANSIENT,
		                "the directory has not stored the complete list (%.*s); repeat this command",
		                BYTES_FMT(answer.n > 0 ? buffer_bytes(&answer) : BYTES_LIT("no answer")));
	buffer_fini(&answer);
	arena_fini(&arena);
	return is_stored;
}

bool admission_store_list(const struct admission *a, struct fault *why)
{
	if (!directory_link_connect(directory_link_shared(), a->args->config, why))
		return false;
	for (size_t done = 0; done < a->mailbox_count; done += RECORDS_PER_CALL) {
		const size_t left = a->mailbox_count - done;

		if (!store_cyrus_mailboxes(a, a->mailboxes + done, left < RECORDS_PER_CALL ? left : RECORDS_PER_CALL,
		                           why))
			return false;
	}
	(void)printf("The site's directory has Cyrus's %zu mailboxes.\n", a->mailbox_count);
	return true;
}
