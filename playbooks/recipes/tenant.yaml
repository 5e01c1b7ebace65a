# The tenant and contact policy under which the recipes are tested. `rapport recipe add` leaves yours as they are.
tenant: {zone: Europe/Berlin, currency: EUR}
kpi: {active: clv}

# A customer who wants to leave gets a retention offer, whatever they were sent or have rejected before.
caps:
  - {id: marketing-week, match: "c.purpose == 'marketing' && c.kind != 'retention'", limit: 2, window: {rolling: 7d}}

quiet_hours:
  # Every purpose that needs consent, also a partner's own.
  - {match: "!(c.purpose in ['service', 'regulatory'])", local: ["21:00-08:00"]}

# There is no rule for acceptances, because offers of the family `bundle` are bought again and again.
suppress:
  - {on: rejected, match: "c.kind != 'retention'", scope: offer, then: 90d}

holdouts:
  - {id: universal, share: 0.05, salt: recipes}
