package feature

// Alerts is cluster version 20. The activity log has the categories Alert and ResourceHealth, and exports can select them.
const Alerts = 20
