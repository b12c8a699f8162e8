/* fe_managesieve.h - ManageSieve (RFC 5804) through the frontend. */
#ifndef ROOST_FRONTEND_MANAGESIEVE_FE_MANAGESIEVE_H
#define ROOST_FRONTEND_MANAGESIEVE_FE_MANAGESIEVE_H

#include "managesieve_front.h"

extern const struct fe_part fe_managesieve_part;

#endif
