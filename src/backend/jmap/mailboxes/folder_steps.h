/* folder_steps.h - the mail layer's changes of mailboxes as steps of a call. False: see jmap_change(). */
#ifndef ROOST_BACKEND_JMAP_MAILBOXES_FOLDER_STEPS_H
#define ROOST_BACKEND_JMAP_MAILBOXES_FOLDER_STEPS_H

#include "jmap_call.h"
#include "mail_metadata.h"

/* The actions of call_place. */
enum folder_action {
	FOLDER_PIN_ROLE,
	FOLDER_SET_NAME, /* create, rename or delete */
	FOLDER_SET_ENTRIES,
	FOLDER_SET_ACL,
};

bool folder_step_create(struct call *c, unsigned object, struct bytes name, struct bytes special_use);
/* The mailbox that an earlier attempt has created for OBJECT; 0 if that is not known. */
mailbox_id_t folder_step_created(struct call *c, unsigned object);
bool folder_step_rename(struct call *c, unsigned object, struct bytes from, struct bytes to);
bool folder_step_delete(struct call *c, unsigned object, struct bytes name);
bool folder_step_entries(struct call *c, struct call_place place, struct bytes name, const struct mail_entry *entries,
                         size_t count);
bool folder_step_acl(struct call *c, unsigned object, struct bytes name, struct bytes old_acl, struct bytes new_acl);

struct folder_subscription {
	struct bytes name;
	bool subscribes;
};
/* These changes can be repeated, so they need no place. After a failure some may have been made. */
bool folder_step_subscribe(struct call *c, struct folder_subscription *changes, size_t count);

#endif
