/* user_view.h - a user as the API shows them. */
#ifndef ROOST_API_USER_VIEW_H
#define ROOST_API_USER_VIEW_H

#include "account.h"
#include "api.h"

#define USER_MEMBERS \
	"name:string id:string display_name:string|null domain:string|null state:'empty'|'new'|'active' " \
	"server:string|null disabled:boolean locked:boolean held:boolean room:boolean created:time|null"
#define USER_DETAIL \
	"{" USER_MEMBERS " login:string|null admin:boolean domain_admin:boolean aliases:[string] quota?:integer|null " \
	"domain_suspended:boolean hidden:boolean wrong_passwords:integer used?:integer|null problem?:string}"

/* USER_MEMBERS for A. */
json_t *user_view_summary(struct api_call *call, const struct account *a);
/* USER_DETAIL for NAME, whom the caller has found or created. NULL after api_fail(). */
json_t *user_view_detail(struct api_call *call, const char *name);

#endif
