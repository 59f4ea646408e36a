//! `[workers]`: the list of workers, and rules that pause or throttle job types.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::value;

/// `[workers]`.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "defaults.toml documents every key")]
pub struct Workers {
    #[serde(with = "value::duration")]
    pub retention: Duration,
    pub paused: Vec<String>,
    pub limits: Vec<String>,
}

/// An entry of `workers.paused` or `workers.limits`.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct JobRule {
    /// The job type.
    pub job_type: String,
    /// The tenant; `None` for all.
    pub tenant: Option<String>,
    /// The physical tenant; `None` for the default one.
    pub physical_tenant: Option<String>,
    /// Jobs per second; `None` for a pause.
    pub rate: Option<f64>,
    /// When it ends, in milliseconds since the epoch.
    pub until: Option<i64>,
}

impl JobRule {
    /// Maximum length of a name, in bytes.
    const NAME_MAX: usize = 256;

    /// Checks the names and the rate.
    ///
    /// # Errors
    /// A message about the first invalid value.
    pub fn check(&self) -> Result<(), String> {
        let names = [
            ("job type", Some(&self.job_type)),
            ("tenant", self.tenant.as_ref()),
            ("physical tenant", self.physical_tenant.as_ref()),
        ];
        for (what, name) in names {
            if name.is_some_and(|name| name.is_empty() || name.len() > Self::NAME_MAX) {
                return Err(format!("the {what} must have 1 to {} bytes", Self::NAME_MAX));
            }
        }
        if let Some(tenant) = self.tenant.as_ref().filter(|tenant| tenant.contains(['*', '/'])) {
            return Err(format!(
                "`{tenant}` is not a tenant ID; omit the tenant to cover all, and name a physical \
                 tenant with its own option"
            ));
        }
        if self.rate.is_some_and(|rate| !(0.001..=1_000_000.0).contains(&rate)) {
            return Err("the limit must be between 0.001 and 1000000 jobs per second; \
                        to stop all jobs, pause the job type"
                .to_owned());
        }
        Ok(())
    }

    /// Parses a job type followed by options.
    fn parse(entry: &str, is_limit: bool) -> Result<Self, String> {
        let (mut rule, mut name) = (Self::default(), entry.trim());
        while let Some((rest, last)) = name.rsplit_once(char::is_whitespace) {
            let Some((option, value)) = last.split_once('=') else { break };
            match option {
                "tenant" => rule.tenant = Some(value.to_owned()),
                "physical_tenant" => rule.physical_tenant = Some(value.to_owned()),
                "rate" if is_limit => {
                    let rate = value.parse().map_err(|_| format!("`{value}` is not a number"))?;
                    rule.rate = Some(rate);
                }
                "until" => {
                    let invalid = |_| format!("`{value}` is not a time like 2030-01-31T06:00:00Z");
                    rule.until =
                        Some(value.parse::<jiff::Timestamp>().map_err(invalid)?.as_millisecond());
                }
                _ => {
                    let rate = if is_limit { "rate, " } else { "" };
                    return Err(format!(
                        "`{option}` is not one of the options {rate}tenant, physical_tenant, until"
                    ));
                }
            }
            name = rest.trim_end();
        }
        if is_limit && rule.rate.is_none() {
            return Err("it needs a job type followed by rate=, in jobs per second".to_owned());
        }
        name.clone_into(&mut rule.job_type);
        rule.check().map(|()| rule)
    }
}

impl Workers {
    /// The configured pauses and limits.
    ///
    /// # Errors
    /// A message about the first invalid entry.
    pub fn rules(&self) -> Result<Vec<JobRule>, String> {
        let paused = self.paused.iter().map(|entry| ("paused", entry));
        let entries = paused.chain(self.limits.iter().map(|entry| ("limits", entry)));
        let parse = |(key, entry): (&str, &String)| {
            JobRule::parse(entry, key == "limits")
                .map_err(|why| format!("`workers.{key}` has `{entry}`: {why}"))
        };
        entries.map(parse).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_is_a_job_type_followed_by_options() {
        let entry = "send mail tenant=a rate=0.5 until=1970-01-01T01:00:01+01:00";
        let expected = JobRule {
            job_type: "send mail".to_owned(),
            tenant: Some("a".to_owned()),
            physical_tenant: None,
            rate: Some(0.5),
            until: Some(1_000),
        };
        assert_eq!(JobRule::parse(entry, true), Ok(expected));
        for (entry, is_limit, message) in [
            ("mail", true, "needs a job type followed by rate="),
            ("mail rate=0", true, "pause the job type"),
            ("mail rate=NaN", true, "between 0.001 and"),
            ("mail rate=5", false, "`rate` is not one of the options"),
            ("mail tennant=a", false, "`tennant` is not one of the options"),
            ("mail until=soon", false, "`soon` is not a time"),
            ("mail tenant=", false, "the tenant must have 1 to 256 bytes"),
            ("mail tenant=*", false, "omit the tenant to cover all"),
            ("mail tenant=billing/acme", false, "is not a tenant ID"),
            (" ", false, "the job type must have"),
        ] {
            let error = JobRule::parse(entry, is_limit).unwrap_err();
            assert!(error.contains(message), "{entry}: {error}");
        }
    }
}
