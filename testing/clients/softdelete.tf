# A version to replace in a gallery with soft delete. terraform.py turns soft delete on: the provider has no setting for it.

provider "azurerm" {
  features {}
  resource_provider_registrations = "none"
  use_cli                         = false
  use_msi                         = false
}

terraform {
  required_providers {
    azurerm = { source = "registry.terraform.io/hashicorp/azurerm" }
  }
}

variable "snapshot_id" {}
variable "number" { default = "1.0.0" }
variable "description" { default = "one" }

resource "azurerm_shared_image_gallery" "soft" {
  name                = "soft"
  resource_group_name = "default"
  location            = "west"
  description         = var.description
}

resource "azurerm_shared_image" "debian" {
  name                = "debian"
  gallery_name        = azurerm_shared_image_gallery.soft.name
  resource_group_name = "default"
  location            = "west"
  os_type             = "Linux"

  identifier {
    publisher = "example"
    offer     = "debian"
    sku       = "13"
  }
}

resource "azurerm_shared_image_version" "debian" {
  name                = var.number
  gallery_name        = azurerm_shared_image_gallery.soft.name
  image_name          = azurerm_shared_image.debian.name
  resource_group_name = "default"
  location            = "west"
  os_disk_snapshot_id = var.snapshot_id

  target_region {
    name                   = "west"
    regional_replica_count = 1
  }
}
