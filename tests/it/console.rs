//! The console as people use it: in a real browser, by the words that they see, with the result checked through the API.

pub mod browser;
mod sample;
mod adjustment;
mod agent;
mod audiences;
mod campaigns;
mod catalogues;
mod campaign_jobs;
mod composer;
mod drafts;
mod first_run;
mod goals;
mod journeys;
mod learning;
mod monday;
mod offers;
mod operator;
mod phone;
mod recipes;
mod reports;
mod search;
mod settings;
mod steering;
mod strategy;
mod uploads;
mod visitors;
mod week_two;
