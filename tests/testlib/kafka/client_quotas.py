"""Requests that set client quotas."""



PRODUCE, FETCH = "producer_byte_rate", "consumer_byte_rate"


def entry(entity, rates):
    """`entity` maps types to names, or to None for the default. A rate of None removes the quota."""
    return {
        "entity": [{"entity_type": kind, "entity_name": name} for kind, name in entity.items()],
        "ops": [{"key": key, "value": float(rate or 0), "remove": rate is None} for key, rate in rates.items()],
    }


def alter(client, *entries, **fields):
    return [each.error_code for each in client.call("AlterClientQuotas", 1, entries=list(entries), **fields).entries]
