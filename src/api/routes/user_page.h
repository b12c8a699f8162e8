/* user_page.h - a page of the list of users. */
#ifndef ROOST_API_USER_PAGE_H
#define ROOST_API_USER_PAGE_H

#include "api.h"

#define USER_PAGE_MEMBERS "total:integer problem?:string"
#define USER_USAGE_MEMBERS "used?:integer quota?:integer|null last_login?:time|null"

json_t *user_page(struct api_call *call);

#endif
